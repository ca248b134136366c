package flowjob

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/exec"
)

// A Sample is what a source or a step has made of a record.
type Sample struct {
	Step string `json:"step"`
	Row  string `json:"row"`
}

// SampleTable returns where in the lake the sample of the flow is; "": it has none.
func (f *Flow) SampleTable() string {
	if !f.samples {
		return ""
	}
	return "_origin/" + f.Name
}

// secrets returns the references to secrets that the flow and its parameters have.
func (f *Flow) secrets(params map[string]string) (refs []string) {
	for _, m := range reference.FindAllStringSubmatch(string(f.text), -1) {
		refs = append(refs, m[1])
	}
	for _, text := range params {
		refs = append(refs, text)
	}
	refs = slices.DeleteFunc(refs, func(ref string) bool { return !strings.HasPrefix(ref, "secret:") && !strings.HasPrefix(ref, "env:") })
	slices.Sort(refs)
	return slices.Compact(refs)
}

// Marks returns the names of columns that tell where rows come from. Tests need not name them.
func (f *Flow) Marks() (names []string) {
	for _, n := range f.stepNodes() {
		for _, kind := range []string{"select", "set"} {
			columns, _ := find(n, kind)
			for key, value := range yamlfile.Pairs(columns) {
				if x, err := syntax.ParseExpr(value.Value, f.grammar()); err == nil && provenanceColumns[bareCall(x)] != "" {
					names = append(names, key.Value)
				}
			}
		}
	}
	return names
}

// A Place is where a row was read, as origin() tells it.
type Place struct {
	Source string    `json:"source"`
	Split  string    `json:"split"`  // partition of a topic, file, address
	Offset int64     `json:"offset"` // there; of a file the line; -1: Split tells of several rows
	Tick   time.Time `json:"tick"`   // the time for which an address was read; zero: it is none
}

// String is what origin() says.
func (p Place) String() string {
	o := record.Origin{Source: p.Source, Split: p.Split, Offset: p.Offset}
	if !p.Tick.IsZero() {
		o.Split = scan.WithTick(o.Split, p.Tick)
	}
	return exec.OriginText(&o)
}

// PlaceOf reads what origin() said of a row; ok is false for any other text.
func PlaceOf(text string) (p Place, ok bool) {
	source, rest, ok := strings.Cut(text, " ")
	if ok && flowNames.MatchString(source) && strings.Contains(rest, exec.RowsMark) {
		return Place{Source: source, Split: rest, Offset: -1}, true
	}
	i := strings.LastIndex(rest, ":")
	if !ok || i < 1 || !flowNames.MatchString(source) {
		return p, false
	}
	p = Place{Source: source, Split: rest[:i]}
	var err error
	if p.Offset, err = strconv.ParseInt(rest[i+1:], 10, 64); err != nil {
		return p, false
	}
	p.Split, p.Tick, _ = scan.CutTick(p.Split)
	return p, true
}

// Table returns the name and the path of the first table that the flow writes, or of the one of a sink.
func (f *Flow) Table(params map[string]string, sink string) (name, path string, err error) {
	p, err := f.compile(params)
	if err != nil {
		return "", "", err
	}
	for _, w := range p.sinks {
		for _, d := range w.out.Datasets() {
			if d.Kind == spec.LakeTable && (sink == "" || sink == w.name) {
				return w.name, d.Name, nil
			}
		}
	}
	return "", "", fmt.Errorf("%s writes no table where a row could be looked up: give what its origin column says, in quotes", f.file)
}
