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
	s := NewStarter()
	defer s.Close()
	for name, end := range map[string]func(*Group){
		"the owner dies": func(g *Group) {
			g.alive.Close()
			g.guard.Wait()
		},
		"the owner closes it": (*Group).Close,
	} {
		t.Run(name, func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			cmd := exec.Command("/bin/sh", "-c", "(echo started; sleep 30; echo survived) & wait")
			cmd.Stdout = w
			g, err := s.StartGroup(cmd)
			w.Close()
			if err != nil {
				t.Fatal(err)
			}
			out := bufio.NewReader(r)
			if line, err := out.ReadString('\n'); err != nil || !g.Signal(0) {
				t.Fatalf("the group did not start: %q, %v", line, err)
			}
			end(g)
			if rest, err := io.ReadAll(out); len(rest) > 0 || err != nil || cmd.Wait() == nil {
				t.Errorf("the group went on: %q, %v", rest, err)
			}
		})
	}
}
