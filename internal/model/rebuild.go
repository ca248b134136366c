package model

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// RebuildProgress says how far a job has come with the tables whose rows it is going to replace.
type RebuildProgress struct {
	Tables          []string `json:"tables"`
	Read            int64    `json:"records_read" doc:"By their sources, since this job manager leads."`
	Percent         *int     `json:"percent,omitempty" doc:"Of the input that the sources know of."`
	SecondsLeft     *int64   `json:"seconds_left,omitempty" doc:"It is missing unless the backlog shrinks."`
	AwaitsWatermark bool     `json:"awaits_watermark,omitempty" doc:"The input is read, but windows have yet to close."`
	Text            string   `json:"text" doc:"The same for people, without the tables."`
}

// Stages reports whether an operator is the sink of a staged view or INSERT, or a Delta sink that replaces its rows.
func Stages(op *dataflow.Operator) bool {
	if op.Kind != dataflow.KindSink || op.Connector == nil {
		return false
	}
	options := op.Connector.Options
	if op.Connector.Own {
		return op.Connector.Kind == "blackhole" && options["switches"] != ""
	}
	return options["replace_after"] != "" || strings.Contains(options["view"], `"staged":true`)
}

// Aligning reports whether the sources of a graph are held so that they can be merged.
func Aligning(g *dataflow.Graph) bool {
	return slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool { return op.AlignWith != nil })
}

// Unsettled reports whether the job is going to change its tables by itself, even if it seems to have nothing to read.
func (i *Info) Unsettled() bool {
	return Aligning(&i.Plan.Graph) || i.Rebuild != nil && i.Rebuild.AwaitsWatermark
}
