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
	c := &conclusion{Seen: seen, erasure: e, found: map[api.Found]int{}, names: map[string]map[string]string{}}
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
	e.Proved = Doubts(e) == nil
	// What is cut from the lists has been counted as a doubt.
	found, unsearched := e.Search.Found, e.Search.Unsearched
	if len(found)+len(unsearched) > maxPlaces {
		e.Search.Found = found[:min(len(found), maxPlaces)]
		e.Search.Unsearched = append(unsearched[:min(len(unsearched), maxPlaces)], api.Unreached{
			Kind: "search", Name: "further places", Cure: "clean the listed ones, and erase again",
			Reason: fmt.Sprintf("there are %d in all, and the lists may be cut", len(found)+len(unsearched))})
		e.Proved = false
	}
}

// Doubts returns the names of the places that keep an erasure from being proved.
func Doubts(e *api.Erasure) (names []string) {
	if e.Search != nil {
		for _, f := range e.Search.Found {
			if !f.Unrelated {
				names = append(names, f.Name)
			}
		}
		for _, u := range e.Search.Unsearched {
			names = append(names, u.Name)
		}
	}
	for _, u := range e.Unreached {
		if !leavesProof(u) {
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
	return isOutside || u.Kind == "bucket" || slices.Contains(searched, u.Kind) || u.Reason == noTable
}

type conclusion struct {
	Seen
	erasure *api.Erasure
	found   map[api.Found]int            // the index in the report, by an entry without its count and its example
	names   map[string]map[string]string // by table, the names of columns by those in its files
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
		for _, m := range f.Matches {
			if kind == api.TableDataset {
				m.Column = c.logicalName(ctx, cmp.Or(f.Table, o.Root), m.Column)
			}
			c.count(api.Found{Kind: kind, Name: c.Finder.Redact(name), Match: m}, example, isLog(f))
		}
		u := api.Unreached{Kind: kind, Name: name, Cure: "delete what cannot be read, and erase again"}
		if f.Unreadable != "" {
			u.Reason = example + ": " + f.Unreadable
			c.unsearched(u)
		}
		for _, part := range f.Opaque {
			if kind == api.TableDataset {
				part.Column = c.logicalName(ctx, cmp.Or(f.Table, o.Root), part.Column)
			}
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

// logicalName returns the name of a column, given that in the files of a table with column mapping.
func (c *conclusion) logicalName(ctx context.Context, table, physical string) string {
	if c.names[table] == nil {
		c.names[table] = map[string]string{}
		schema, _, _ := c.Tables.Schema(ctx, table) // without it, the name in the file has to do
		if schema != nil {
			addNames(c.names[table], schema.Fields, "", "")
		}
	}
	return cmp.Or(c.names[table][physical], physical)
}

func addNames(names map[string]string, fields []column.Field, physical, logical string) {
	for _, f := range fields {
		stored, _ := f.Physical(true)
		names[physical+stored] = logical + f.Name
		addNames(names, f.Type.Fields, physical+stored+".", logical+f.Name+".")
	}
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
func (c *conclusion) count(f api.Found, example string, onlyIfNew bool) {
	s, count := c.erasure.Search, f.Count
	f.Count = 0
	i, listed := c.found[f]
	if !listed {
		i = len(s.Found)
		c.found[f] = i
		f.Example, f.Unrelated = example, c.isUnrelated(f.Identity, f.Name, f.Column)
		if !f.Unrelated {
			f.Cure = c.cure(f)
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

// cure returns what removes the values from a place, so that the next erasure is proved.
func (c *conclusion) cure(f api.Found) string {
	const again = ", and erase again"
	where := f.Name
	if f.Kind == api.TableDataset {
		where = qualified(f.Name, f.Column)
	}
	isView := slices.ContainsFunc(c.erasure.Steps, func(s api.ErasureStep) bool { return s.Dataset == f.Name && s.Job != "" })
	orUnrelated := ". If they mean something else, add " + where + " under unrelated in the identity " + f.Identity
	switch {
	case f.Name == "node:state" || strings.HasPrefix(f.Name, "node:workers"):
		return "follow the advice on the job's state. If there is none, wait for an hour, after which a node deletes " +
			"the state of a Go job that has moved" + again + orUnrelated
	case f.Spelling != "" && (f.Kind == "state" || c.isIdentity(f.Identity, f.Name, f.Column)):
		return fmt.Sprintf("add %s under ignore in the identity %s, apply%s",
			strings.ReplaceAll(f.Spelling, ",", " and "), f.Identity, again)
	case c.isIdentity(f.Identity, f.Name, f.Column) && !f.Within:
		return "erase again, unless those rows are new"
	case f.Kind == api.TableDataset && strings.HasPrefix(f.Name, "_trash/"):
		return "delete that folder of the lake" + again + orUnrelated
	case f.Kind == api.TableDataset && (isView || f.Name[0] == '_'):
		return "declare the field of its input that has them, or remove them there and rebuild it" + again + orUnrelated
	case f.Kind == api.TableDataset && f.Column != "" && !f.Within:
		return "declare " + where + " in the identity " + f.Identity + ", with the table under external if the project " +
			"does not write it, apply" + again + orUnrelated
	case f.Kind == api.TableDataset:
		return "declare a column of that table as an identity, apply, delete or change those rows" + again + orUnrelated
	case f.Kind == "state":
		return "follow the advice on the job's savepoints, its inputs and its outputs" + again + orUnrelated
	case strings.HasPrefix(f.Name, model.CheckpointsRoot+":project-files"):
		return "remove the people from the project's files, apply, delete the stored files that have them" + again +
			". That ends weir apply --revision for those revisions"
	case f.Name == "node:raft" || strings.HasPrefix(f.Name, model.CheckpointsRoot+":journal"):
		return "no command edits this log, and its disk space is reused only over time" + orUnrelated
	}
	return "delete the files that have them, once no job needs them" + again + orUnrelated
}
