package control

import (
	"encoding/json"
	"time"
)

// The job manager sends these for a user who waits, so they are not repeated.
type (
	// FlushLog asks a node to write the lines that it has buffered about a job to the store.
	FlushLog struct {
		To
		ID     int64  `json:"id"`
		Folder string `json:"folder"` // as in Deploy.Log
	}
	// TakeProfiles asks for profiles of the process that runs a job on a node.
	TakeProfiles struct {
		To
		ID       int64         `json:"id"`
		Kinds    []string      `json:"kinds"`                 // of ProfileKinds, taken in this order
		Duration time.Duration `json:"duration_ns,omitempty"` // of a CPU profile
	}
	// Search asks a node to look for the people of an erasure.
	Search struct {
		To
		ID      int64           `json:"id"`
		Request json.RawMessage `json:"request,omitempty"` // a model.SearchRequest
	}
	// Query starts a user's query on a node, fetches its next output, or cancels it.
	Query struct {
		To
		ID     int64           `json:"id"`
		Of     int64           `json:"of"`              // the ID of the message that starts the query
		Start  json.RawMessage `json:"start,omitempty"` // an offload.Call
		Cancel bool            `json:"cancel,omitempty"`
	}
	// Diagnosis answers the FlushLog, TakeProfiles, Search or Query with the same ID.
	Diagnosis struct {
		To
		ID       int64             `json:"id"`
		Error    string            `json:"error,omitempty"`
		Profiles map[string][]byte `json:"profiles,omitempty"` // by kind, in pprof's format
		Shared   bool              `json:"shared,omitempty"`   // they are of the node's own process, not of a worker

		Searched json.RawMessage `json:"searched,omitempty"` // a model.SearchResult

		Output []byte          `json:"output,omitempty"` // of a query
		Exit   json.RawMessage `json:"exit,omitempty"`   // an offload.Exit, after its last output
	}
)

// ProfileKinds returns the kinds of profiles. The CPU profile is first, so that it does not show the others being taken.
func ProfileKinds() []string { return []string{"cpu", "heap", "goroutine"} }
