package control

import (
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
)

var samples = []Message{
	Prepare{}, Deploy{}, Cut{}, Start{}, Trigger{}, Abort{}, Complete{}, Commit{}, Finished{}, Drain{}, Cancel{}, Prepared{}, Ready{}, Acked{},
	Declined{}, Committed{}, CommitFailed{}, Failed{}, Ended{}, Stopped{}, Running{}, Report{}, RunTask{}, EndTask{}, TaskEnded{},
	Halt{}, Resume{}, Halted{}, Resumed{},
	CaughtUp{},
	Notice{Interval: 1, Tables: map[string]Announcement{"t": {Version: 2, Written: true}}},
	TablesChanged{Tables: Tables{Noticed: true, Reads: []TableRead{{Table: "t"}}, Writes: []TableWrite{{Table: "u"}}}},
	Probe{ID: ProbeID{Since: 3, Seq: 1}, Finished: true}, Probed{Changed: true},
	FlushLog{}, TakeProfiles{}, Diagnosis{}, Search{}, Query{ID: 2, Of: 1, Cancel: true},
}

// Every message comes back from its bytes with its own type, under the name by which
// workers of every build know it.
func TestMessages(t *testing.T) {
	names := strings.Fields("prepare deploy cut start trigger abort complete commit finished drain cancel prepared ready acked declined committed commit_failed failed ended stopped running report run_task end_task task_ended halt resume halted resumed caught_up notice tables_changed probe probed flush_log take_profiles diagnosis search query")
	if len(samples) != len(types) || len(samples) != len(names) {
		t.Fatalf("%d messages are tested, %d decode", len(samples), len(types))
	}
	for i, m := range samples {
		if Name(m) != names[i] {
			t.Errorf("%T is called %s, want %s", m, Name(m), names[i])
		}
		b, err := Encode(m)
		if err != nil {
			t.Errorf("Encode(%T): %v", m, err)
			continue
		}
		got, err := Decode(b)
		if err != nil || reflect.TypeOf(got) != reflect.TypeOf(m) {
			t.Errorf("Decode(%s) = %T, %v, want %T", b, got, err, m)
		}
	}
}

// Any bytes decode to an error or to a message that survives another round.
func FuzzMessage(f *testing.F) {
	for _, m := range samples {
		b, err := Encode(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	full, err := Encode(Acked{Part: dataflow.Part{Subtask: dataflow.SubtaskID{Chain: "count", Index: 1}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(full)
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode(b)
		if err != nil {
			return
		}
		first, err := Encode(m)
		if err != nil {
			t.Fatalf("%T was read and cannot be written: %v", m, err)
		}
		again, err := Decode(first)
		if err != nil {
			t.Fatalf("%s was written and cannot be read: %v", first, err)
		}
		if second, err := Encode(again); err != nil || string(first) != string(second) {
			t.Fatalf("written twice: %s\nand %s (%v)", first, second, err)
		}
	})
}
