package control

import "testing"

const (
	stillOpen = "the part of an earlier epoch is still being made: epoch 2"
	failover  = "instead of kafka and http rows go to files, for they refuse them: a and b are down"
)

// Messages of released versions get their codes from their sentences.
func TestReleasedSentences(t *testing.T) {
	for text, want := range map[string]Message{
		`"declined","body":{"reason":"` + stillOpen + `"}`:          Declined{Reason: stillOpen, StillOpen: true},
		`"declined","body":{"reason":"no disk"}`:                    Declined{Reason: "no disk"},
		`"committed","body":{"result":"` + failover + `"}`:          Committed{Result: failover, Bypassed: 2},
		`"committed","body":{"result":"instead of a rows go to b"}`: Committed{Result: "instead of a rows go to b", Bypassed: 1},
		`"committed","body":{"result":"version 17"}`:                Committed{Result: "version 17"},
	} {
		if got, err := Decode([]byte(`{"type":` + text + `}`)); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
}

// Between current processes only the codes count: rewording keeps them, and a released sentence does not set them.
func TestWordingDecidesNothing(t *testing.T) {
	for _, want := range []Message{
		Declined{Reason: "in other words", StillOpen: true},
		Declined{Reason: stillOpen},
		Committed{Result: "in other words", Bypassed: 3},
		Committed{Result: failover},
	} {
		b, err := Encode(want)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Decode(b); err != nil || got != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	}
}
