package operator

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/stream/spi"
)

func TestAReasonDoesNotSayThatTheJobStops(t *testing.T) {
	if got := ErrorReason(fmt.Errorf("status 405: %w", spi.ErrStop)); got != "status 405" {
		t.Errorf("the reason is %q", got)
	}
}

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
