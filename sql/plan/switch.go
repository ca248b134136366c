package plan

import "github.com/weirstream/weir/deltalake/column"

// A Switch says how the sink of an INSERT gets from its earlier queries to the current one. The job manager moves it to
// its next phase when a checkpoint has been committed at which its sources have caught up.
//
// During a phase, the Upserts before the sink and those that Former names keep their rows, even if they only append.
type Switch struct {
	Phase Phase `plan:"Phase"`
	// Sink is the name of the sink's operator, and ID is unique to the change.
	Sink string `plan:"Sink"`
	ID   int    `plan:"ID"`

	Former []FormerKeys `plan:"Former"`
	// Dropped are the columns that earlier queries wrote, for a sink that would otherwise keep them in a rewritten row.
	Dropped []string `plan:"Dropped"`

	// Continued is set if the query did not start at the beginning of its inputs. Fingerprint then identifies its text.
	Continued   *Continuation `plan:"Continued"`
	Fingerprint string        `plan:"Fingerprint"`
	// KeepsRows says that the sink has rows of an earlier query, so a retraction deletes a key that Upserts does not know.
	KeepsRows bool `plan:"KeepsRows"`
}

// A Phase is a step of a Switch.
type Phase uint8

// These numbers are stored, so they never change.
const (
	Switched   Phase = 0 // the sink gets the changes of the query
	Staging    Phase = 1 // it gets nothing from the query yet
	Clearing   Phase = 2 // as Staging, but the keys of ToClear are deleted
	Replacing  Phase = 3 // it gets all rows once, and a delete for each former key that has none
	Inheriting Phase = 4 // Upserts notes the former keys, so that a later Replacing finds them
	Recalling  Phase = 5 // the query is an earlier one, which runs again only to find its keys
)

// FormerKeys describes the state of the Upserts of an earlier query. That state stays in the job even without its node.
type FormerKeys struct {
	Name    string         `plan:"Name"` // of the node
	Columns *column.Schema `plan:"Columns"`
	Upserts Upserts        `plan:"Upserts"`
	Timed   bool           `plan:"Timed"` // the state has the layout of a plan with a TTL
	// As has, for each column of the current key, the column whose value it has in these rows. It is nil if the current
	// sink cannot find them by its key.
	As []string `plan:"As"`

	// These are the fields of the Write that got the rows.
	Sink      Connector `plan:"Sink"`
	Format    *Format   `plan:"Format"`
	KeyFormat *Format   `plan:"KeyFormat"`
}

// SwitchOf returns the Switch of a node. It is zero unless the node is a Write that has one.
func SwitchOf(n *Node) Switch {
	if op, ok := n.Op.(Write); ok && op.Switch != nil {
		return *op.Switch
	}
	return Switch{}
}

// Writes reports whether the sink gets rows of the query.
func (p Phase) Writes() bool { return p != Staging && p != Clearing && p != Recalling }

// ToClear returns the index of the first former keys that only their own sink can delete, or -1.
func (s Switch) ToClear() int {
	for i, f := range s.Former {
		if f.As == nil {
			return i
		}
	}
	return -1
}
