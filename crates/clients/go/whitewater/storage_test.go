package whitewater

import (
	"strings"
	"testing"
)

func TestValuesAndRetainedEntriesRoundTrip(t *testing.T) {
	const retained = `[[1,{"term":0}],[4,{"term":2,"command":"c1#5"}]]`
	c := cluster{program: Program{Start: func(_ Start, do *Effects) Node {
		value := do.StoredValues()[`a"b`]
		expect(t, string(value), "x\x00\xff\n")
		do.SetValue(`a"b`, value)
		do.DeleteValue("old")
		do.Retain(do.RetainedEntries())
		return &recorder{do: func(_ *recorder, do *Effects) { do.StoredValues() }}
	}}}
	start := `{"start":{"node":1,"values":{"a\"b":"x\u0000ÿ\n"},"retained":` + retained + `}}`
	expect(t, string(c.answered([]byte(start))),
		`{"effects":[{"set_value":["a\"b","x\u0000ÿ\u000a"]},{"set_value":["old",null]},{"retain":`+retained+"}]}\n")
	late := string(c.answered([]byte(`{"timer":{"node":1,"timer":1}}`)))
	if !strings.Contains(late, "only during Program.Start") {
		t.Errorf("reading the disk after the start gave %s", late)
	}
}

func TestConfigIsDeclaredAndNewRunIsCalled(t *testing.T) {
	runs := 0
	c := cluster{config: Config{NewRun: func() { runs++ }, ElectionTimer: OwnTimer, IndexOffset: 1, SkipsNoOps: true}}
	c.answered([]byte(`{"run":{}}`))
	hello := string(c.answered([]byte(`{"hello":{"protocol":1}}`)))
	if runs != 1 || !strings.Contains(hello, `"election_timer":"own","index_offset":1,"skips_no_ops":true`) {
		t.Errorf("%d runs, hello %s", runs, hello)
	}
}
