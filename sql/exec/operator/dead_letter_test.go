package operator

import "testing"

// What is refused because it is no UTF-8 can be written to every sink, and is told apart there.
func TestRefusedBytesAreReadable(t *testing.T) {
	r := DeadLetter{Step: "in", Reason: "no \xff", Record: "1;\xe4pfel;\xc3\xa4 \ufffd", Source: "in", Split: "/in/k\xe4se.csv"}
	b := r.Row().Batch
	for i, name := range []string{"step", "reason", "record", "source", "split"} {
		if err := b.Columns[i].CheckText(name); err != nil {
			t.Error(err)
		}
	}
	if got, want := string(b.Columns[2].Bytes(0)), `1;\xe4pfel;ä `+"\ufffd"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
