package thin

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
)

// However a text is cut into writes, it arrives whole, with a sync for each step that is not its last.
func TestWriter(t *testing.T) {
	text := make([]byte, 3*Step)
	if _, err := rand.NewChaCha8([32]byte{1}).Read(text); err != nil {
		t.Fatal(err)
	}
	for _, piece := range []int{1000, Step, Step + 1, len(text)} {
		var got bytes.Buffer
		var syncs atomic.Int64
		w := Writer{To: &got, Sync: func() error { syncs.Add(1); return nil }}
		for p := range slices.Chunk(text, piece) {
			if n, err := w.Write(p); n != len(p) || err != nil {
				t.Fatalf("%d of %d bytes were written: %v", n, len(p), err)
			}
			if ahead := got.Len() - int(syncs.Load())*Step; ahead > 2*Step {
				t.Fatalf("%d bytes are not synced", ahead)
			}
		}
		if err := w.Wait(); err != nil || !bytes.Equal(got.Bytes(), text) || syncs.Load() != 2 || w.Gathered() != Step {
			t.Errorf("in pieces of %d: %d bytes, %d syncs, %d gathered, %v", piece, got.Len(), syncs.Load(), w.Gathered(), err)
		}
	}
}

// The error of a sync is told by the next step and by every Wait.
func TestWriterFails(t *testing.T) {
	full := errors.New("no room")
	w := Writer{To: new(bytes.Buffer), Sync: func() error { return full }}
	if n, err := w.Write(make([]byte, 3*Step)); n != 2*Step || !errors.Is(err, full) || !errors.Is(w.Wait(), full) {
		t.Errorf("%d bytes, %v, then %v", n, err, w.Wait())
	}
}
