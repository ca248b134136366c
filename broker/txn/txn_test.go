package txn

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func ids() NewID {
	next := int64(100)
	return func() (int64, error) { next++; return next, nil }
}

func none() Producer { return Producer{None, None} }

// Epochs never come back: when they are used up, the producer goes on under a new id,
// and the end that led there can still be repeated.
func TestEpochsEnd(t *testing.T) {
	s, newID := New(), ids()
	if err := s.Init(none(), 1000, 0, newID); err != nil || s.Producer != (Producer{101, 0}) {
		t.Fatal(s.Producer, err)
	}
	s.Producer.Epoch = math.MaxInt16 - 1
	old := s.Producer
	s.Add(1, Partition{"t", 0})
	if err := s.End(old, true, true, 2, newID); err != nil {
		t.Fatal(err)
	}
	if s.Marker != (Producer{101, math.MaxInt16}) || s.Producer != (Producer{102, 0}) {
		t.Errorf("markers of %v, producer %v", s.Marker, s.Producer)
	}
	s.Finish()
	if err := s.End(old, true, true, 3, newID); err != nil || s.Producer.ID != 102 {
		t.Errorf("the repeat: %v, %v", err, s.Producer)
	}
	s.Producer.Epoch = math.MaxInt16 - 1
	s.Add(4, Partition{"t", 0})
	s.Fence(5)
	s.Finish()
	if err := s.Init(none(), 1000, 6, newID); err != nil || s.Producer != (Producer{103, 0}) {
		t.Errorf("after the last epoch was fenced: %v, %v", s.Producer, err)
	}
}

// InitProducerID may be repeated with what the client knew before, and with nothing older.
func TestInitAgain(t *testing.T) {
	s, newID := New(), ids()
	for range 3 {
		if err := s.Init(none(), 1000, 0, newID); err != nil {
			t.Fatal(err)
		}
	}
	known := s.Producer // epoch 2
	for range 2 {
		if err := s.Init(known, 1000, 0, newID); err != nil || s.Producer.Epoch != 3 {
			t.Errorf("%v, %v; want epoch 3", s.Producer, err)
		}
	}
	if err := s.Init(Producer{known.ID, 1}, 1000, 0, newID); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("an older epoch: %v", err)
	}
}

// The offsets of a transaction count if it is committed, the newest of each partition.
func TestOffsets(t *testing.T) {
	for _, commit := range []bool{true, false} {
		s, newID := New(), ids()
		if err := s.Init(none(), 1000, 0, newID); err != nil {
			t.Fatal(err)
		}
		s.AddGroup(1, "g")
		before := s
		s.Stage(Offset{Group: "g", Partition: Partition{"t", 1}, Offset: 5})
		s.Stage(Offset{Group: "g", Partition: Partition{"t", 1}, Offset: 6}, Offset{Group: "g", Partition: Partition{"t", 2}, Offset: 7})
		if len(before.Offsets) != 0 {
			t.Error("an earlier state has changed")
		}
		if err := s.End(s.Producer, commit, true, 2, newID); err != nil {
			t.Fatal(err)
		}
		want := "6 7"
		if !commit {
			want = ""
		}
		got := ""
		for _, o := range s.Finish() {
			got += fmt.Sprint(" ", o.Offset)
		}
		if got != "" {
			got = got[1:]
		}
		if got != want {
			t.Errorf("commit %v: offsets %q, want %q", commit, got, want)
		}
	}
}
