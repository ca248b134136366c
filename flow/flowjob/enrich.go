package flowjob

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/plan"
)

var enrichSettings = []Setting{
	{Name: "by", Type: Text, Required: true, Doc: "the column whose value is looked up"},
	{Name: "add", Type: Fields, Choices: typeNames, Required: true, Doc: "the columns to add, with their types; a row without a match is a bad record unless every type ends in ?"},
	{Name: "table", Type: Text, Dataset: spec.LakeTable, Doc: "a Delta table to search"},
	{Name: "file", Type: Text, Doc: "a CSV, JSON Lines, Excel or Parquet file to search"},
	{Name: "url", Type: Text, Doc: "a service that answers a GET request with a JSON object; the value is sent as a query parameter"},
	{Name: "key", Type: Text, Doc: "the column of the table or file, or the query parameter, that holds the value; by default the name of the column that is looked up"},
	{Name: "keep", Type: Span, Doc: "how long an answer, or the loaded file or table, is cached; 10m by default"},
	{Name: "bearer", Type: Text, Secret: true, Doc: "a bearer token for the service"},
}

// An enrich adds columns that it finds by the value of another.
type enrich struct {
	*Settings
	op plan.Lookup
}

func readEnrich(x *step) action {
	s := x.block()
	ways := 0
	for _, way := range []string{"table", "file", "url"} {
		if s.Has(way) {
			ways++
		}
	}
	if ways != 1 {
		s.Fault("", "enrich looks values up in one thing: give it table, file or url")
	}
	if err := dataflow.CheckLocalPath(s.Text("file")); err != nil {
		s.Fault("file", "%v: for data in an object store, load it into a Delta table and use table", err)
	}
	if s.Has("bearer") && !s.Has("url") {
		s.Fault("bearer", "bearer is a token for url")
	}
	return enrich{s, plan.Lookup{
		By: s.Text("by"), Key: cmp.Or(s.Text("key"), s.Text("by")), Add: x.fields(s.nodes["add"]),
		Table: s.Text("table"), File: s.Text("file"), URL: s.Text("url"), Bearer: s.Text("bearer"), Keep: s.Span("keep", 10*time.Minute),
	}}
}

func (e enrich) demand(d *demand) {
	d.field(e.op.By, false)
	for _, f := range e.op.Add {
		d.define(f.Name)
	}
}

func (e enrich) plan(s *step, in *shape) *shape {
	if !e.hasColumns("by", in) {
		return nil
	}
	for _, f := range e.op.Add {
		if in.has(f.Name) {
			e.Fault("add", "the rows have a column %s already: drop or rename it first", f.Name)
			return nil
		}
	}
	return in.with(s.node(e.op, in))
}
