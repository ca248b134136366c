package erasure

import "time"

// A Cut says which records of a source are from before an erasure. It has Offsets or a Time.
type Cut struct {
	Offsets map[string]int64 `json:"offsets,omitempty"` // of a topic: the first later offset of each split
	Time    time.Time        `json:"time,omitzero"`     // of files: those that were not modified after it
	Path    string           `json:"path,omitempty"`    // of files, as their source resolves it

	// Files has the newest files, by a hash of their names. What they had stays covered when they are modified.
	Files map[string]FileEnd `json:"files,omitempty"`
}

// A FileEnd is where a file ended at a cut.
type FileEnd struct {
	Modified int64  `json:"mod"` // Unix microseconds
	Size     int64  `json:"size"`
	Sum      uint32 `json:"sum,omitempty"` // the CRC-32 of its last bytes; 0: unknown
}

// A Position is where a source has read a record.
type Position struct {
	Split    string
	Offset   int64
	Modified time.Time // a record of a file was not written later; if that is not known, it counts as old
}

func (c *Cut) covers(p Position) bool {
	if !c.Time.IsZero() {
		return !p.Modified.After(c.Time)
	}
	return p.Offset < c.Offsets[p.Split]
}

// A Filter decides which records of a topic or a folder must not be read again. It is safe for concurrent use.
type Filter struct {
	all    Matcher
	latest Cut // covers what any erasure covers
}

// Filter returns the filter of a dataset, or nil if no erasure has a cut of it.
func (l *Ledger) Filter(dataset string) *Filter {
	return l.FilterOf(func(name string, _ Cut) bool { return name == dataset })
}

// FilterOf is Filter for records that several datasets may name.
func (l *Ledger) FilterOf(applies func(dataset string, cut Cut) bool) *Filter {
	f := &Filter{latest: Cut{Offsets: map[string]int64{}}}
	for _, r := range l.Records {
		for dataset, cut := range r.Cuts {
			if !applies(dataset, cut) {
				continue
			}
			f.all.add(l.secret, r, r.ColumnsOf(dataset), &cut)
			for split, offset := range cut.Offsets {
				f.latest.Offsets[split] = max(f.latest.Offsets[split], offset)
			}
			if cut.Time.After(f.latest.Time) {
				f.latest.Time = cut.Time
			}
		}
	}
	if f.all.columns == nil {
		return nil
	}
	return f
}

// Columns returns the columns that its matchers read.
func (f *Filter) Columns() []string { return f.all.Columns() }

// At returns the matcher of the people who were erased after a record was written. If there are none, or f is nil, it
// returns false, and the record need not be decoded.
func (f *Filter) At(p Position) (Matcher, bool) {
	if f == nil || !f.latest.covers(p) {
		return Matcher{}, false
	}
	m := f.all
	m.at = p
	return m, true
}
