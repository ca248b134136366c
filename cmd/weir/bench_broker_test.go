package main

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/weirstream/weir/cmd/weir/process"
)

// A benchmark does not wait for a broker that has died, and names it. One that is stopped is no error.
func TestChildBrokerDies(t *testing.T) {
	self := filepath.Join(t.TempDir(), "weir")
	const script = "#!/bin/sh\nprintf $$ >\"$0.pid\"\necho 127.0.0.1:1\nexec sleep 600\n"
	if err := os.WriteFile(self, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, dies := range []bool{false, true} {
		b, err := process.StartBroker(t.Context(), self)
		if err != nil || b.Address != "127.0.0.1:1" {
			t.Fatal(b, err)
		}
		if dies {
			pid := must(strconv.Atoi(string(must(os.ReadFile(self + ".pid")))))
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			<-b.Lives.Done()
		}
		if err = b.Stop(b.Lives.Err()); (err != nil) != dies || dies && !strings.Contains(err.Error(), "broker ended during the benchmark (signal: killed)") {
			t.Errorf("it dies: %v: the benchmark ends with %v", dies, err)
		}
	}
}
