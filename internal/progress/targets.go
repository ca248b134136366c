package progress

// A Version is one version of one table. The zero value is none.
type Version struct {
	Table  string `json:"table,omitempty"` // its id
	Number int64  `json:"version,omitempty"`
}

// Includes reports whether a reader that has other, which may be none, can read on to v.
func (v Version) Includes(other Version) bool {
	return other.Table == "" || v.Table == other.Table && v.Number >= other.Number
}

// A Target is the version of its table at which a source cuts a checkpoint. With the zero value, it stays where it is.
type Target struct {
	Version
	// Reflects has the versions in the same round of the tables upstream, by their ids. They are later than those in
	// the version's Record if no row has changed since.
	Reflects map[string]int64 `json:"reflects,omitempty"`
}

// Targets has an entry for each source of a job that rounds govern, by its name. It does not change once it has been
// passed on. See docs/rfc/20270101-rounds.md.
type Targets map[string]Target

// A Gate is what a governed source reports once it has read its first snapshot.
type Gate struct {
	Limit   Version `json:"limit"`             // it stops there until it gets a later target
	Newest  int64   `json:"newest"`            // the newest version that it knows to exist
	Subtask int     `json:"subtask,omitempty"` // the index of the one that reads the log
}
