package progress

import "math"

// The watermarks that are no times.
const (
	None      int64 = math.MinInt64 // there is no watermark yet
	EndOfTime int64 = math.MaxInt64 // all inputs have ended
)

// A Record describes the rows of a table as of one complete checkpoint of their writer. Times are in microseconds.
// Commits of older releases have only Job, Epoch and Watermark.
type Record struct {
	Job   string `json:"job"`   // the writer's pipeline
	Epoch uint64 `json:"epoch"` // its checkpoint

	// Watermark is the event time up to which all windows and timers have reached the table. It is nil before the first
	// watermark, and EndOfTime when all inputs have ended.
	Watermark *int64 `json:"watermark,omitempty"`
	Times
	Ended bool `json:"ended,omitempty"` // only with Lags: no row follows

	Clock    int64    `json:"clock,omitempty"` // the value of now() in the filters of the query; 0 if it has none
	Reflects Versions `json:"reflects,omitempty"`
}

// Times says what the watermark of a writer means for the columns of its table.
type Times struct {
	// Lags has the columns that the watermark bounds: unless a later row is late, its value plus the lag is after the
	// watermark. A name is in lower case, and that of a field follows its struct's after a dot.
	Lags map[string]int64 `json:"lags,omitempty"`
	// Delay is the least by which the watermarks of the writer's sources trail their rows.
	Delay int64 `json:"delay,omitempty"`
	// Timeouts says that each of those sources has an idle timeout or follows the clock.
	Timeouts bool `json:"timeouts,omitempty"`
	// LongestTimeout is the longest of those timeouts, and of those of the writers whose watermarks the sources follow.
	LongestTimeout int64 `json:"longest_timeout,omitempty"`
}

// Versions has the versions of the tables that some rows were computed from, directly or not, by the ids of the tables.
// Nothing is known about a table that is missing.
type Versions map[string]Range

// A Range is the oldest and the newest version of a table that some rows reflect. The two differ if the table has
// reached the rows on several paths, which record different versions.
type Range struct {
	Min int64 `json:"min"`
	Max int64 `json:"max"`
}

// Merge widens v so that it includes other.
func (v Versions) Merge(other Versions) {
	for id, r := range other {
		if have, ok := v[id]; ok {
			r = Range{min(r.Min, have.Min), max(r.Max, have.Max)}
		}
		v[id] = r
	}
}

// A Report is the Record of the newest checkpoint that a running sink has committed, with or without a version.
// It is not stored: the first checkpoint of each attempt makes it again.
type Report struct {
	Record
	Sink    string `json:"sink,omitempty"` // the operator; empty for a view, which has one writer
	Table   string `json:"table"`          // the id of the table
	Version int64  `json:"version"`        // has the writer's rows up to the checkpoint, and no later ones
	Idle    bool   `json:"idle,omitempty"` // all sources of the sink are idle

	// Inputs has the sources upstream of the sink that follow a table and have read a whole version, by their names.
	Inputs map[string]Version `json:"inputs,omitempty"`
}

// The results of a commit whose rows have not replaced those of the table yet.
const (
	Staged          = "staged"
	AwaitsWatermark = "staged until the watermark has caught up"
	// LacksWindows says that the watermark is behind that of the old rows, and that the idle timeouts have passed.
	LacksWindows = "staged without the newest windows"
)

// IsStaged reports whether the result of a commit is one of them.
func IsStaged(result string) bool {
	return result == Staged || result == AwaitsWatermark || result == LacksWindows
}
