package bench

import (
	"bufio"
	"os/exec"
	"testing"
)

// The time of a processCluster has that of processes which others started, also when they are over.
func TestClusterCPUTime(t *testing.T) {
	const work = "i=0; while [ $i -lt 300000 ]; do i=$((i+1)); done"
	for name, script := range map[string]string{
		"one that lives":   "sh -c '" + work + "; echo; read x'; true",
		"one that is over": "sh -c '" + work + "'; echo; read x",
	} {
		cmd := exec.Command("sh", "-c", script)
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		f := processCluster{workers: []*process{{cmd: cmd}}}
		if used, err := f.cpu(); err != nil || used == 0 {
			t.Errorf("%s: used %v, %v", name, used, err)
		}
		if err := in.Close(); err != nil {
			t.Error(err)
		}
		_ = cmd.Wait() // read ends with the pipe
	}
}
