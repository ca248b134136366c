package model

import "time"

// This file has the types of the search with which an erasure ends: what one node is asked to read, what it answers,
// and what the erasure keeps of all answers. None of them has a value of the erased people.

// An ErasureSearch is the result of searching everything that Weir stores. It is stored, so its JSON names never change.
type ErasureSearch struct {
	Objects int64 `json:"objects" doc:"The files and objects that were read."`
	Bytes   int64 `json:"bytes" doc:"Their size."`

	Nodes []string `json:"nodes,omitempty" doc:"Those whose data folders were searched. The cluster knows no stopped task manager."`

	Found      []Found     `json:"found,omitempty" doc:"Where the people still are."`
	Unsearched []Unreached `json:"unsearched,omitempty" doc:"What could not be read or understood."`

	Doubts []string `json:"doubts,omitempty" doc:"The names of the found, unsearched and unreached places that prevent the proof."`
}

// Found is a place that still has a value of an erased person.
type Found struct {
	Kind string `json:"kind" doc:"Such as table, state, files or node."`
	Name string `json:"name"`
	Match

	Example   string `json:"example" doc:"One of the files."`
	Unrelated bool   `json:"unrelated,omitempty" doc:"The project declares that the values there mean something else."`
	Cure      string `json:"cure,omitempty"`
}

// A Match counts the values of one identity that were found in the same way.
type Match struct {
	Identity string `json:"identity"`
	Column   string `json:"column,omitempty" doc:"The column or field, if the file has any."`
	Spelling string `json:"spelling,omitempty" doc:"How they differ from the erased ones: case, blanks or type, with commas."`
	Within   bool   `json:"within,omitempty" doc:"They are parts of longer texts, or of binary data."`
	Count    int64  `json:"count"`
}

// The roots of a SearchRequest that every node knows the location of.
const (
	LakeRoot        = "lake"
	CheckpointsRoot = "checkpoints"
	NodeRoot        = "node" // the data folder of the node that is asked
)

// A SearchRequest asks a node to search some files for the people of an erasure.
type SearchRequest struct {
	Erasure int64        `json:"erasure"`
	Root    string       `json:"root"`            // one of the constants, or an absolute path or a URL
	Files   []StoredFile `json:"files,omitempty"` // none for NodeRoot, which the node lists itself
	Began   time.Time    `json:"began"`           // of the whole search

	// InState says that a checkpoint has the people, so there is no point in waiting for local state to be deleted.
	InState bool `json:"in_state,omitempty"`
}

// A StoredFile is a file or an object as it was listed.
type StoredFile struct {
	Path     string    `json:"path"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
}

// A SearchResult is the outcome for some files.
type SearchResult struct {
	Objects int64          `json:"objects"`
	Bytes   int64          `json:"bytes"`
	Files   []SearchedFile `json:"files,omitempty"` // only those that were not read whole without a match
}

// A SearchedFile is a file of which there is something to say.
type SearchedFile struct {
	StoredFile
	Table   string  `json:"table,omitempty"` // the folder of the Delta table that it is in
	Matches []Match `json:"matches,omitempty"`

	Vanished   bool     `json:"vanished,omitempty"`   // it was deleted before it was read
	Unreadable string   `json:"unreadable,omitempty"` // why reading it has failed
	Opaque     []Opaque `json:"opaque,omitempty"`
}

// Opaque is content that was read, but in which a value would not be recognized.
type Opaque struct {
	Column string `json:"column,omitempty"`
	Reason string `json:"reason"`
}
