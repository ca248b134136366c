package erase

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/erase/search"
	"github.com/weirstream/weir/project/lineage"
)

// This file turns the files in which the final search has found something into places that users know, each with its
// cure. It also decides whether the erasure is proved.

// maxPlaces bounds each list of a report, which is stored with the erasure. A longer one ends with a count.
const maxPlaces = 1000

// Seen is what the final search of an erasure has seen.
type Seen struct {
	Finder     *erasure.Finder // nil if there could be no search
	Outcomes   []search.Outcome
	Unsearched []api.Unreached
	Indexed    []string            // the erased tables that have an index
	Unrelated  map[string][]string // as in api.Project
	Tables     Tables
}

// Conclude sets the result of the search in an erasure, and whether that proves it.
func Conclude(ctx context.Context, e *api.Erasure, seen Seen) {
	c := &conclusion{Seen: seen, erasure: e, found: map[api.Found]int{}, schemas: map[string]*column.Schema{}}
	e.Search = &api.ErasureSearch{Unsearched: seen.Unsearched}
	if seen.Finder == nil {
		e.Search.Unsearched = append(e.Search.Unsearched, api.Unreached{Kind: "search", Name: "everything",
			Reason: "an earlier release has run a part of this erasure", Cure: "erase again"})
	}
	for _, o := range seen.Outcomes {
		c.add(ctx, o)
	}
	for _, table := range seen.Indexed {
		if !c.isUnrelatedToAll("index:"+table, "") {
			c.unsearched(api.Unreached{Kind: "index", Name: "index:" + table,
				Reason: "an SQL server outside the cluster has a copy, which it replaces within seconds only if it runs",
				Cure:   "make sure that all such servers run, and " + declareUnrelated("index:"+table)})
		}
	}
	doubts := c.doubts()
	e.Search.Doubts, e.Proved = doubts[:min(len(doubts), maxPlaces)], doubts == nil
	// What is cut from the lists has been counted as a doubt.
	found, unsearched := e.Search.Found, e.Search.Unsearched
	if len(found)+len(unsearched) > maxPlaces {
		e.Search.Found = found[:min(len(found), maxPlaces)]
		e.Search.Unsearched = append(unsearched[:min(len(unsearched), maxPlaces)], api.Unreached{
			Kind: "search", Name: "further places", Cure: "clean the listed ones, and erase again",
			Reason: fmt.Sprintf("there are %d in all, and the lists may be cut", len(found)+len(unsearched))})
		e.Search.Doubts, e.Proved = append(e.Search.Doubts, "further places"), false
	}
}

// doubts returns the names of the places that keep the erasure from being proved.
func (c *conclusion) doubts() (names []string) {
	e := c.erasure
	for _, f := range e.Search.Found {
		if !f.Unrelated {
			names = append(names, f.Name)
		}
	}
	for _, u := range e.Search.Unsearched {
		names = append(names, u.Name)
	}
	for _, u := range e.Unreached {
		isMissing := slices.Contains(e.Unreached, api.Unreached{Kind: api.TableDataset, Name: u.Name, Reason: noTable})
		if !leavesProof(u) && !isMissing && !c.isUnrelatedToAll(u.Name, "") {
			names = append(names, u.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// leavesProof reports whether an erasure can be proved although it has not reached a place. Any other place may keep
// what was computed from the people, such as a hash, which no search for their values would find.
func leavesProof(u api.Unreached) bool {
	isOutside := u.Kind != api.TableDataset && lineage.Parse(u.Name).Kind == u.Kind // such as a topic or a database
	// These are not computed from the people's rows by this project, so the search alone decides about them.
	searched := []string{linkedKind, "writers", "trash", string(api.JobResource), string(api.DAGResource), "files"}
	return isOutside || u.Kind == "bucket" || slices.Contains(searched, u.Kind)
}

type conclusion struct {
	Seen
	erasure *api.Erasure
	found   map[api.Found]int         // the index in the report, by an entry without its count and its example
	schemas map[string]*column.Schema // by table; nil if it cannot be read
}

func (c *conclusion) add(ctx context.Context, o search.Outcome) {
	s := c.erasure.Search
	s.Objects, s.Bytes = s.Objects+o.Objects, s.Bytes+o.Bytes
	if o.Err == nil && o.Node != "" {
		s.Nodes = append(s.Nodes, o.Node)
	}
	if o.Err != nil {
		kind, name := placeOf(o, model.SearchedFile{})
		c.unsearched(api.Unreached{Kind: kind, Name: cmp.Or(o.Node, name), Reason: o.Err.Error(),
			Cure: "remove the cause, and erase again"})
	}
	// A table's log repeats some values as statistics. It comes last, and counts only if no data file has them.
	isLog := func(f model.SearchedFile) bool { return strings.Contains("/"+f.Path, "/_delta_log/") }
	logs := slices.DeleteFunc(slices.Clone(o.Files), func(f model.SearchedFile) bool { return !isLog(f) })
	for _, f := range append(slices.DeleteFunc(o.Files, isLog), logs...) {
		kind, name := placeOf(o, f)
		example := c.Finder.Redact(f.Path) + " in " + cmp.Or(rootNames[o.Root], o.Root)
		if o.Node != "" {
			example = c.Finder.Redact(f.Path) + " on " + o.Node
		}
		var fields []column.Field
		if kind == api.TableDataset {
			fields = c.fieldsOf(ctx, f.Table)
		}
		for _, m := range f.Matches {
			m.Column = logicalName(fields, m.Column)
			if m.Column != "offset" || !c.hasOwnOffsets(name) {
				c.count(api.Found{Kind: kind, Name: c.Finder.Redact(name), Match: m}, example, isLog(f), fields)
			}
		}
		u := api.Unreached{Kind: kind, Name: name, Cure: "delete what cannot be read, and erase again"}
		if f.Unreadable != "" {
			u.Reason = example + ": " + f.Unreadable
			c.unsearched(u)
		}
		for _, part := range f.Opaque {
			part.Column = logicalName(fields, part.Column)
			where := qualified(name, part.Column)
			u.Reason = where + ": " + part.Reason
			u.Cure = "if it has none of the people, " + declareUnrelated(where)
			if !c.isUnrelatedToAll(name, part.Column) {
				c.unsearched(u)
			}
		}
	}
}

func declareUnrelated(place string) string {
	return "add " + place + " under unrelated in each identity, apply, and erase again"
}

var rootNames = map[string]string{model.LakeRoot: "the lake", model.CheckpointsRoot: "the checkpoint store"}

// placeOf returns what users call the place of a file.
func placeOf(o search.Outcome, f model.SearchedFile) (kind, name string) {
	folders := strings.Split(f.Path, "/")
	switch {
	case o.Root == model.LakeRoot && f.Table != "" && f.Table[0] == '_': // an archive, samples or a dropped table
		return api.TableDataset, f.Table
	case o.Root == model.LakeRoot && f.Table != "":
		return api.TableDataset, lineage.Table(f.Table).String()
	case o.Root == model.CheckpointsRoot && len(folders) > 2 && folders[0] == "pipelines":
		return "state", "state:" + folders[1]
	case o.Root == model.NodeRoot:
		top := folders[0]
		if strings.HasPrefix(top, "weir-indexes-") { // the rest is random
			top = "indexes"
		}
		return "node", "node:" + top
	case o.Root == model.LakeRoot || o.Root == model.CheckpointsRoot:
		return lineage.FilesDataset, o.Root + ":" + path.Join(folders[:max(1, min(2, len(folders)-1))]...)
	}
	return lineage.FilesDataset, "files:" + o.Root
}

// fieldsOf returns the columns of a table. Without them, the names in its files have to do.
func (c *conclusion) fieldsOf(ctx context.Context, table string) []column.Field {
	schema, isKnown := c.schemas[table]
	if !isKnown {
		schema, _, _ = c.Tables.Schema(ctx, table)
		c.schemas[table] = schema
	}
	return cmp.Or(schema, new(column.Schema)).Fields
}

// logicalName returns the path of a column, given that in the files of a table with column mapping.
func logicalName(fields []column.Field, physical string) string {
	for _, f := range fields {
		stored, _ := f.Physical(true)
		if physical == stored {
			return f.Name
		}
		if below, ok := strings.CutPrefix(physical, stored+"."); ok {
			return f.Name + "." + logicalName(f.Type.Fields, below)
		}
	}
	return physical
}

// hasOwnOffsets reports whether a table is an archive, a dead-letter queue or a flow's samples. Weir fills their column
// offset with the position of each record.
func (c *conclusion) hasOwnOffsets(table string) bool {
	return slices.ContainsFunc(c.erasure.Steps, func(s api.ErasureStep) bool {
		return s.Dataset == table && (s.Way == model.ByLetters || s.Way == model.BySamples)
	}) || strings.HasPrefix(table, "_archive/")
}

func qualified(place, column string) string { return strings.TrimSuffix(place+"."+column, ".") }

// isUnrelated reports whether the project says that a place has no values of an identity, whatever it seems to have.
func (c *conclusion) isUnrelated(identity, place, column string) bool {
	where := strings.ToLower(qualified(place, column)) + "."
	covers := func(entry string) bool { return strings.HasPrefix(where, strings.ToLower(entry)+".") }
	return slices.ContainsFunc(c.Unrelated[identity], covers) && !c.isIdentity(identity, place, column)
}

func (c *conclusion) isUnrelatedToAll(place, column string) bool {
	return !slices.ContainsFunc(c.erasure.Columns, func(k api.IdentityColumn) bool {
		return !c.isUnrelated(k.Identity, place, column)
	})
}

func (c *conclusion) isIdentity(identity, table, column string) bool {
	return slices.ContainsFunc(c.erasure.Columns, func(k api.IdentityColumn) bool {
		return k.Identity == identity && k.Dataset == table && strings.EqualFold(k.Column, column)
	})
}

// count adds the matches in a file to those of its place.
func (c *conclusion) count(f api.Found, example string, onlyIfNew bool, fields []column.Field) {
	s, count := c.erasure.Search, f.Count
	f.Count = 0
	i, listed := c.found[f]
	if !listed {
		i = len(s.Found)
		c.found[f] = i
		f.Example, f.Unrelated = example, c.isUnrelated(f.Identity, f.Name, f.Column)
		if !f.Unrelated {
			f.Cure = c.cure(f, fields)
		}
		s.Found = append(s.Found, f)
	}
	if !listed || !onlyIfNew {
		s.Found[i].Count += count
	}
}

// unsearched reports a place once, for the first of its files.
func (c *conclusion) unsearched(u api.Unreached) {
	u.Name, u.Reason, u.Cure = c.Finder.Redact(u.Name), c.Finder.Redact(u.Reason), c.Finder.Redact(u.Cure)
	s := c.erasure.Search
	listed := func(other api.Unreached) bool { return other.Name == u.Name && other.Cure == u.Cure }
	if len(s.Unsearched) > maxPlaces || !slices.ContainsFunc(s.Unsearched, listed) {
		s.Unsearched = append(s.Unsearched, u)
	}
}

// cure returns what removes the values from a place, so that the next erasure is proved. fields are those of a table.
func (c *conclusion) cure(f api.Found, fields []column.Field) string {
	const again = ", and erase again"
	isIdentity := c.isIdentity(f.Identity, f.Name, f.Column)
	switch {
	case f.Spelling != "" && (isIdentity || f.Kind == "state"):
		return "add " + strings.ReplaceAll(f.Spelling, ",", " and ") + " under ignore in the identity " + f.Identity +
			", apply" + again
	case isIdentity && !f.Within:
		return "erase again, unless those rows are new"
	}
	cure := "delete the files that have them, once no job needs them" + again
	switch {
	case f.Kind == api.TableDataset:
		cure = c.cureOfTable(f, fields)
	case f.Kind == "state":
		cure = "follow the advice on the job's savepoints, its inputs and its outputs" + again
	case f.Name == "node:state" || f.Name == "node:workers":
		cure = "this is a node's copy of the state of jobs, so follow the advice on that"
	case f.Kind == "node" && path.Ext(f.Name) == ".log":
		cure = "stop that node, remove the lines from this file, start the node" + again
	case f.Name == "node:raft" || strings.HasPrefix(f.Name, model.CheckpointsRoot+":journal"):
		cure = "no command edits this log, and its disk space is reused only over time"
	case strings.HasPrefix(f.Name, model.CheckpointsRoot+":project-files"):
		cure = "remove the people from the project's files, apply, delete the stored files that have them" + again +
			". That ends weir apply --revision for those revisions"
	}
	where := qualified(f.Name, f.Column)
	if f.Kind == lineage.FilesDataset {
		where = f.Name
	}
	return cure + ". If the values mean something else, add " + where + " under unrelated in the identity " + f.Identity
}

func (c *conclusion) cureOfTable(f api.Found, fields []column.Field) string {
	isErased, isDerived := false, f.Name[0] == '_' || c.hasOwnOffsets(f.Name)
	for _, s := range c.erasure.Steps {
		if s.Dataset == f.Name {
			isErased, isDerived = true, isDerived || s.Job != "" // only a view's step has a job
		}
	}
	field, exists := erasure.FieldAt(fields, f.Column)
	switch {
	case strings.HasPrefix(f.Name, "_trash/"):
		return "delete that folder of the lake, and erase again"
	case isDerived && f.Within && erasure.IgnoreOf(c.erasure.Columns, f.Identity) == model.Ignore{}:
		return "if the records spell it differently, add case, blanks and type under ignore in the identity " +
			f.Identity + ", apply, and erase again"
	case isDerived && f.Within:
		return "if a field of the input records holds just the value, declare that field, apply, and erase again. " +
			"Weir does not edit a mention in another person's record: erase that person too, or let the record expire " +
			"and rebuild"
	case isDerived:
		return "declare the column of its input from which they come, apply, and erase again"
	case exists && !f.Within && erasure.CanIdentify(field.Type):
		return "declare " + qualified(f.Name, f.Column) + " in the identity " + f.Identity +
			", with the table under external if the project does not write it, apply, and erase again"
	case isErased:
		return "update or delete those rows, and erase again"
	}
	return "copy its other rows to a new table, drop it, delete its folder in the lake's _trash, and erase again"
}
