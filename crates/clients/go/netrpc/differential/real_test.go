package differential

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// hangs are the programs whose call never ends on a real connection.
var hangs = map[string]bool{"no Accept": true, "plain to HTTP": true, "HTTP to plain": true}

func runOverLoopback(t *testing.T, name string) (outcome string, hasSucceeded bool) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	t.Cleanup(func() { listener.Close() })
	programs[name].serve(listener)
	type result struct {
		outcome      string
		hasSucceeded bool
	}
	results := make(chan result, 1)
	go func() {
		outcome, hasSucceeded := programs[name].run(listener.Addr().String())
		results <- result{outcome, hasSucceeded}
	}()
	limit := time.Minute
	if hangs[name] {
		limit = 200 * time.Millisecond
	}
	select {
	case r := <-results:
		return r.outcome, r.hasSucceeded
	case <-time.After(limit):
		return "no reply", false
	}
}

// The kit must give the same outcome. It may also refuse a call that fails on a real connection.
func TestKitAgreesWithLoopback(t *testing.T) {
	must(os.WriteFile("a.json", []byte(`{"version": 1, "name": "a", "nodes": 2, "run_for": "10s"}`), 0o600))
	arguments := []string{"run", "a.json", "--format", "json", "--program", "whitewater_raft_test.go"}
	for name := range programs {
		want, hasSucceeded := runOverLoopback(t, name)
		command := exec.Command(os.Getenv("WHITEWATER"), arguments...)
		command.Env = append(os.Environ(), "PROGRAM="+name)
		output, _ := command.CombinedOutput()
		got := string(output)
		isRefused := strings.Contains(got, "in a goroutine: ") && !strings.Contains(got, outcomePrefix)
		if !strings.Contains(got, want) && (hasSucceeded || !isRefused) {
			t.Errorf("%s: want %s, got %.2000s", name, want, got)
		}
		arguments = append(arguments[:6], "--no-build")
	}
}
