package api

import (
	"context"
	"time"
)

// ScriptResource is the kind that lineage gives a Script. No project owns one.
const ScriptResource ResourceKind = "script"

// A Script has the names of what a PySpark script or a notebook was seen to read and write. It is also a stored format.
type Script struct {
	Version int         `json:"version" doc:"Of this format."`
	Name    string      `json:"name" doc:"Its file, or the name of its application on a shared server."`
	Task    string      `json:"task,omitempty" doc:"DAG.TASK, if a task runs it."`
	Owner   string      `json:"owner" doc:"The user who ran it last."`
	LastRun time.Time   `json:"last_run"`
	Outputs []Output    `json:"outputs,omitempty" doc:"Also those of earlier runs."`
	Reads   []ColumnRef `json:"reads,omitempty" doc:"Of its last run. An empty column stands for the dataset itself."`
	Record  string      `json:"record,omitempty" doc:"The path of this record in the lake."`
}

// Scripts lists the scripts that have used a lake.
type Scripts struct {
	Scripts    []Script `json:"scripts,omitempty"`
	Unreadable []string `json:"unreadable,omitempty" doc:"A sentence for each record that cannot be read."`
}

// Resources returns the scripts as writers for a graph of lineage.
func (all Scripts) Resources() (resources []Resource) {
	for _, s := range all.Scripts {
		resources = append(resources, Resource{Kind: ScriptResource, Name: s.Name, Outputs: s.Outputs})
	}
	return resources
}

// Scripts returns what scripts were seen to read and write in the cluster's lake.
func (c *Client) Scripts(ctx context.Context) (Scripts, error) {
	return call[Scripts](ctx, c, to("GET", "/lineage/scripts"))
}
