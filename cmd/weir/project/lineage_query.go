package project

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/openlineage"
)

// A lineageQuery is what weir lineage is asked.
type lineageQuery struct {
	name                          string // of a dataset, a column or a job; empty for the whole graph
	upstream, downstream, columns bool

	datasets []api.Dataset // those that name stands for
}

// A lineageEdge is an edge as -o json prints it.
type lineageEdge struct {
	From       string           `json:"from"`
	FromColumn string           `json:"from_column,omitempty"`
	To         string           `json:"to"`
	ToColumn   string           `json:"to_column,omitempty"`
	Kind       api.ResourceKind `json:"kind"`
	Name       string           `json:"name"`
	Task       string           `json:"task,omitempty"`
	File       string           `json:"file,omitempty"`
	Mode       api.WriteMode    `json:"mode"`
	Observed   bool             `json:"observed,omitempty"`
}

func (q lineageQuery) print(out io.Writer, format cli.Format, from lineageSource) error {
	resources := from.scripts.Resources()
	for _, p := range from.projects {
		resources = append(resources, p.Resources...)
	}
	g := lineage.NewGraph(resources)
	if len(g.Datasets()) == 0 && format == "table" {
		return errors.New("there are no datasets yet: add a topic, a table or a job to the project")
	}
	var asked api.ColumnRef
	if q.name != "" {
		var err error
		asked, err = g.ResolveColumn(q.name)
		q.datasets = []api.Dataset{asked.Dataset}
		if err != nil {
			q.datasets = g.OutputsOfJob(q.name)
		}
		if q.datasets == nil {
			return err
		}
	}
	switch format {
	case "json":
		return cli.PrintJSON(out, q.edges(g, asked))
	case "openlineage":
		return q.printEvents(out, g, asked, from)
	}
	text := ""
	for _, d := range q.directions() {
		if text != "" {
			text += "\n"
		}
		if len(q.directions()) > 1 {
			text += string(d) + ":\n"
		}
		text += g.Trees(q.roots(g, asked, d), d)
	}
	_, err := io.WriteString(out, text)
	return err
}

func (q lineageQuery) directions() []lineage.Direction {
	switch {
	case q.upstream == q.downstream && (q.upstream || q.name != ""):
		return []lineage.Direction{lineage.Up, lineage.Down}
	case q.upstream:
		return []lineage.Direction{lineage.Up}
	default:
		return []lineage.Direction{lineage.Down}
	}
}

// roots returns the datasets or the columns at which the trees start.
func (q lineageQuery) roots(g *lineage.Graph, asked api.ColumnRef, d lineage.Direction) (all []api.ColumnRef) {
	if asked.Column != "" {
		return []api.ColumnRef{asked}
	}
	datasets := q.datasets
	if q.name == "" {
		datasets = g.Roots(d)
	}
	for _, dataset := range datasets {
		names, open := []string{""}, false
		if q.columns {
			names, open = g.Columns(dataset)
		}
		if open || names == nil {
			names = append(names, lineage.AnyColumn)
		}
		for _, name := range names {
			all = append(all, api.ColumnRef{Dataset: dataset, Column: name})
		}
	}
	return all
}

func (q lineageQuery) edges(g *lineage.Graph, asked api.ColumnRef) map[string]any {
	result := map[string]any{}
	if asked.Dataset != (api.Dataset{}) {
		result["dataset"] = asked.Dataset.String()
	} else if q.name != "" {
		result["job"] = q.name
	}
	if asked.Column != "" {
		result["column"] = asked.Column
	}
	for _, d := range q.directions() {
		edges := []lineageEdge{}
		for _, e := range g.Walk(q.roots(g, asked, d), d) {
			edges = append(edges, lineageEdge{
				From: e.From.Dataset.String(), FromColumn: e.From.Column, To: e.To.Dataset.String(), ToColumn: e.To.Column,
				Kind: e.Resource.Kind, Name: e.Resource.Name, Task: e.Output.Task, File: e.Resource.File, Mode: e.Output.Mode,
				Observed: e.Resource.Kind == api.ScriptResource,
			})
		}
		result[string(d)] = edges
	}
	return result
}

// printEvents prints a line for each job and task, or for those that write what is asked for or are on its edges.
func (q lineageQuery) printEvents(out io.Writer, g *lineage.Graph, asked api.ColumnRef, from lineageSource) error {
	key := func(r *api.Resource, task string) string { return fmt.Sprintf("%s %q %q", r.Kind, r.Name, task) }
	wanted := map[string]bool{}
	for _, d := range q.directions() {
		for _, e := range g.Walk(q.roots(g, asked, d), d) {
			wanted[key(e.Resource, e.Output.Task)] = true
		}
	}
	if slices.Contains(q.directions(), lineage.Up) {
		for _, d := range q.datasets {
			for _, w := range g.Writers(d) { // one without inputs has no edge
				wanted[key(w.Resource, w.Output.Task)] = true
			}
		}
	}
	lines, now := json.NewEncoder(out), clock.Wall().Now()
	for i := range from.projects {
		for _, job := range openlineage.Jobs(&from.projects[i]) {
			if q.name != "" && !wanted[key(job.Resource, job.Task)] {
				continue
			}
			if err := lines.Encode(job.Event(now, from.settings)); err != nil {
				return err
			}
		}
	}
	return nil
}
