package control

import "github.com/weirstream/weir/dataflow"

// Records is what users have ordered for single records, for the subtasks that a message opens. Nodes and workers
// know it since version 9, and the job manager takes no such order while one of them is older.
type Records struct {
	Skips   []dataflow.Skip   `json:"skips,omitempty"`
	Letters []dataflow.Letter `json:"letters,omitempty"` // to replay before the first barrier

	Overrides []dataflow.Override `json:"overrides,omitempty"` // since version 16

	// Erases says that the lake may have erasures, which sources must load. Since version 18.
	Erases bool `json:"erases,omitempty"`
}
