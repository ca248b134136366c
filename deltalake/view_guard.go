package deltalake

import "fmt"

// A materialized view is a table whose only writer keeps the positions of its rows. It has a writer feature that other
// engines do not know, so the Delta protocol lets them read the table and forbids them to write it.
const (
	ViewFeature       = "weirMaterializedView"
	ViewOwnerProperty = "weir.view.owner" // the name of the job that maintains the view
)

// A ViewError refuses a write to a materialized view. See TableOptions.MaintainsView.
type ViewError struct{ Owner string }

func (e *ViewError) Error() string {
	return fmt.Sprintf("deltalake: the table is a materialized view, and only its job %q writes it: "+
		"that job also compacts it, and deletes replaced files after delta.deletedFileRetentionDuration; "+
		"change its query with weir apply or weir upgrade, or cancel the job and remove the view with DROP TABLE", e.Owner)
}

// IsView reports whether the table is a materialized view.
func (p *Protocol) IsView() bool { return p.hasWriter(ViewFeature) }

// guardView refuses to write a table with this protocol and metadata if it is the view of somebody else.
func (t *Table) guardView(p *Protocol, m *Metadata) error {
	if p.IsView() && !t.opts.MaintainsView {
		return &ViewError{m.Configuration[ViewOwnerProperty]}
	}
	return nil
}
