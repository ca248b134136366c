package changes

import (
	"errors"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
)

// A History is the evidence by which a source recognizes the server that it has read. A log position alone is not
// enough: after a failover or a restore, a server gives the same positions to other transactions.
//
// The zero value has no evidence, as in the checkpoints of earlier releases. The source then resumes at its position.
type History struct {
	// Last is the newest transaction that was read. A source that resumes requests it again and compares the two.
	Last Transaction `json:"last,omitzero"`

	// The other fields are PostgreSQL's.
	Timeline      int32  `json:"timeline,omitempty"`
	TimelineStart string `json:"timeline_start,omitempty"` // tells apart two standbys that were promoted to one number
	Publication   string `json:"publication,omitempty"`    // which decides what transactions the log has
	Ahead         string `json:"ahead,omitempty"`          // queries have seen the changes up to here, ahead of the log
}

// A Transaction identifies one transaction in a database's log.
type Transaction struct {
	From   string `json:"from"`             // a reader that starts at this position gets the transaction first
	ID     string `json:"id,omitempty"`     // empty if the log has had no transaction since From
	Micros int64  `json:"micros,omitempty"` // its commit time
	Server uint32 `json:"server,omitempty"` // the id of the server that was read, if a replica may state another time
}

// A Divergence says why a server's history lacks what a source has read.
type Divergence string

func (d Divergence) Error() string { return string(d) }

// Diverged returns the error that stops a source whose server has lost some of what it has read.
func (r *Reader) Diverged(why string) error {
	return Stop("the rows of %s would differ from the database: %w. Connect to a server that has all those transactions, or %s",
		strings.Join(r.Tables, ", "), Divergence(why), r.StartAfresh())
}

// StartAfresh returns the advice for a source that cannot continue.
func (o *Options) StartAfresh() string {
	if o.FromNow {
		return "start the job without its state (--fresh). Its views then lose their rows, and the source takes no " +
			"snapshot unless you remove its start option"
	}
	return "start the job without its state (--fresh), which takes a new snapshot, so its views lose the history of changes"
}

// GapOf returns a Divergence as a spec.HistoryGap, which lets weir apply plan a new snapshot. Other errors stay.
func GapOf(err error) error {
	if why, ok := errors.AsType[Divergence](err); ok {
		return spec.HistoryGap{Cause: string(why)}
	}
	return err
}
