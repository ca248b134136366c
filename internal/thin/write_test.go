package thin

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
)

// However a text is cut into writes, it arrives whole, with a sync behind each step that is not its last.
func TestWriter(t *testing.T) {
	text := make([]byte, 3*Step)
	if _, err := rand.NewChaCha8([32]byte{1}).Read(text); err != nil {
		t.Fatal(err)
	}
	for _, piece := range []int{1000, Step, Step + 1, len(text)} {
		var got bytes.Buffer
		var at []int
		w := Writer{To: &got, Sync: func() error { at = append(at, got.Len()); return nil }}
		for p := range slices.Chunk(text, piece) {
			if n, err := w.Write(p); n != len(p) || err != nil {
				t.Fatalf("%d of %d bytes were written: %v", n, len(p), err)
			}
		}
		if !bytes.Equal(got.Bytes(), text) || !slices.Equal(at, []int{Step, 2 * Step}) || w.Gathered() != Step {
			t.Errorf("in pieces of %d: %d bytes, synced at %v, %d gathered", piece, got.Len(), at, w.Gathered())
		}
	}
	full := errors.New("no room")
	w := Writer{To: new(bytes.Buffer), Sync: func() error { return full }}
	if n, err := w.Write(text); n != Step || !errors.Is(err, full) {
		t.Errorf("with a sync that fails: %d bytes, %v", n, err)
	}
}
