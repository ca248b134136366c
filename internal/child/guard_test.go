package child

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"
)

// The grandchildren of a process end with it. The guard sees that death as the end of its pipe.
func TestGroupEndsWithItsOwner(t *testing.T) {
	for name, end := range map[string]func(*Process){
		"the owner dies": func(g *Process) {
			g.guard.alive.Close()
			g.guard.shell.Wait()
		},
		"the owner closes it": (*Process).Close,
	} {
		t.Run(name, func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			cmd := exec.Command("/bin/sh", "-c", "(echo started; sleep 30; echo survived) & wait")
			cmd.Stdout = w
			g, err := Start(cmd, Options{Mode: Guarded})
			w.Close()
			if err != nil {
				t.Fatal(err)
			}
			out := bufio.NewReader(r)
			if line, err := out.ReadString('\n'); err != nil || !g.signal(0) {
				t.Fatalf("the group did not start: %q, %v", line, err)
			}
			end(g)
			if rest, err := io.ReadAll(out); len(rest) > 0 || err != nil || g.Wait() == nil {
				t.Errorf("the group went on: %q, %v", rest, err)
			}
		})
	}
}
