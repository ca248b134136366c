package batchtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// Restart returns what ends a real server, by "stop" or "kill9", and starts it again. name is that of its script in deploy/real,
// and its address ends in its port. The test is skipped if that script did not start the server.
func Restart(t *testing.T, name, how, address string) func() {
	t.Helper()
	script, port := "../../../deploy/real/"+name+".sh", address[strings.LastIndexByte(address, ':')+1:]
	if err := exec.CommandContext(t.Context(), script, "status", port).Run(); err != nil {
		testenv.Missing(t, "the test restarts %s, so deploy/real/%s.sh must have started it: %v", address, name, err)
	}
	return func() {
		said, err := exec.CommandContext(t.Context(), script, how, port).CombinedOutput()
		for tries := 0; tries == 0 || err != nil && tries < 50; tries++ { // its children may hold on to its memory for a moment
			said, err = exec.CommandContext(t.Context(), script, "start", port).CombinedOutput()
		}
		if err != nil {
			t.Errorf("%s: %v: %s", script, err, said)
		}
	}
}

// Survives tries the sink of a database that is killed before and within commits, while the sink begins anew behind
// them: each row is written once, though no key tells what is there.
func Survives(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string, crash func()) {
	s := openDatabase(t, driver, settings, query, map[string]string{"key": ""})
	all := 0
	for epoch := dataflow.Epoch(1); epoch <= 5; epoch++ {
		var rows []keyed
		for range 1000 * int(epoch) {
			all++
			rows = append(rows, keyed{int64(all), fmt.Sprint(epoch)})
		}
		handles := s.prepare(epoch, rows...)
		died := make(chan struct{})
		go func() {
			defer close(died)
			crash()
		}()
		if epoch%2 == 0 {
			<-died
		}
		s.check(Commit(t, s.c, epoch, handles))
		<-died
		s.begin(epoch, handles)
	}
	if got, want := query("SELECT count(*), min(id), max(id) FROM weir_once"), fmt.Sprintf("[[%d 1 %[1]d]]", all); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Outlives tries a source of changes whose server is killed while it reads rows that belong together, and that begins anew
// in between: each comes once. insert adds those with the numbers from one to before another to the table a, as id.
func Outlives(t *testing.T, driver spi.SourceDriver, settings map[string]string, insert func(from, to int), crash func(), options ...string) {
	const atOnce = 4000
	open := func(at []dataflow.SplitState) *Reading {
		x, err := Read(t, driver, settings, at, append([]string{"tables", "a"}, options...)...)
		if err != nil {
			t.Fatal(err)
		}
		return x
	}
	x := open(nil)
	var at []dataflow.SplitState
	came := map[int]int{}
	for round := range 4 {
		insert(round*atOnce, (round+1)*atOnce)
		for dies := true; len(x.Got.Values) < atOnce || x.Reader.(spi.Transactor).Within(); {
			_, n, err := x.Poll(&x.Got, 100, nil)
			switch {
			case errors.Is(err, spi.ErrStop):
				t.Fatal(err)
			case err != nil: // the job goes back to its checkpoint
				t.Log(err)
				x.Close()
				x = open(at)
			case n > 0 && dies:
				crash()
				dies = false
			case n == 0:
				<-x.wake
			}
		}
		for _, text := range x.Got.Values {
			var row struct{ ID int }
			if err := json.NewDecoder(strings.NewReader(text)).Decode(&row); err != nil {
				t.Fatal(err)
			}
			came[row.ID]++
		}
		x.Got.Reset()
		at = x.Snapshot()
		x.Completed(dataflow.Epoch(round+1), at)
		if round%2 == 1 {
			x.Close()
			x = open(at)
		}
	}
	for id := range 4 * atOnce {
		if came[id] != 1 {
			t.Fatalf("row %d came %d times; there are %d", id, came[id], len(came))
		}
	}
}
