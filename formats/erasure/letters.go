package erasure

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/weirstream/weir/internal/model"
)

// Letters returns the matcher of a step for dead letters or samples. It has the columns of their jobs' inputs.
func (l *Ledger) Letters(r *Record, s *model.ErasureStep) Matcher {
	var columns []model.IdentityColumn
	for _, dataset := range s.Reads {
		columns = append(columns, r.ColumnsOf(dataset)...)
	}
	if columns == nil {
		columns = r.Columns
	}
	return l.Matcher(r, columns)
}

// StoredLetter is Letter for a whole dead letter in JSON.
func (m Matcher) StoredLetter(text []byte) bool {
	var letter struct{ Record string }
	return json.Unmarshal(text, &letter) == nil && m.Letter([]byte(letter.Record))
}

// QueuesErased returns how often erasures have removed dead letters from a queue. l may be nil.
func (l *Ledger) QueuesErased() (n int) {
	for _, r := range cmp.Or(l, new(Ledger)).Records {
		for _, s := range r.Steps {
			if s.Way == model.ByLetters && !s.Done.IsZero() {
				n++
			}
		}
	}
	return n
}

// ErasedLetters returns what recognizes the erased dead letters in a topic by their position there and their JSON.
// l may be nil.
func (l *Ledger) ErasedLetters(topic string) func(Position, []byte) bool {
	type erased struct {
		cut    Cut
		people Matcher
	}
	var all []erased
	if l == nil {
		l = new(Ledger)
	}
	for _, r := range l.Records {
		for _, s := range r.Steps {
			if s.Dataset == topic && s.Way == model.ByLetters {
				all = append(all, erased{r.Cuts[topic], l.Letters(r, &s)})
			}
		}
	}
	return func(at Position, text []byte) bool {
		return slices.ContainsFunc(all, func(e erased) bool { return e.cut.covers(at) && e.people.StoredLetter(text) })
	}
}
