package control

import "github.com/weirstream/weir/dataflow"

// Records is what users have ordered for single records, for the subtasks that a message opens.
type Records struct {
	Skips   []dataflow.Skip   `json:"skips,omitempty"`
	Letters []dataflow.Letter `json:"letters,omitempty"` // to replay before the first barrier

	Overrides []dataflow.Override `json:"overrides,omitempty"`

	// Erases says that the lake may have erasures, which sources must load.
	Erases bool `json:"erases,omitempty"`
}
