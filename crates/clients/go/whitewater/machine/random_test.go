package machine

import "testing"

func TestPickIsSkewedInSomeRunsAndNeverExcludesAChoice(t *testing.T) {
	const runs, draws = 200, 600
	skewed := 0
	for run := uint64(0); run < runs; run++ {
		counts := map[string]int{}
		for seed := uint64(0); seed < draws; seed++ {
			counts[newRandom(seed, run, 1, 1).Pick("a", "b", "c")]++
		}
		if len(counts) != 3 {
			t.Fatalf("run %d: %v", run, counts)
		}
		if counts["a"] < draws/5 || counts["b"] < draws/5 || counts["c"] < draws/5 {
			skewed++
		}
	}
	if skewed < runs/4 || skewed > runs*3/5 {
		t.Errorf("%d of %d runs are skewed", skewed, runs)
	}
}
