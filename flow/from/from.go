// Package from makes flows of the files that users of other programs have: the properties of a Flume
// agent, and the flow definitions of NiFi.
//
// What a file says and a flow cannot do is a fault, with its line. Settings that do not change the records,
// and those that Flume itself ignores, are notes.
//
// Concurrency: all functions may be called at once. Durability: none.
//
// Its tests are the files from_*_test.go of flow/flowjob, with which it shares a test binary.
package from

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/yamlfile"
)

// A Flow is one that was made.
type Flow struct {
	Name string
	Text []byte // YAML
}

// A Result is what became of a file.
type Result struct {
	Flows    []Flow
	Settings map[string]string // connections that the flows name, as --set takes them
	Notes    yamlfile.Faults   // settings that are not known, or mean nothing here
}

// A reader gathers what is said of the lines of a file.
type reader struct {
	file   string
	faults yamlfile.Faults
	notes  yamlfile.Faults
	odd    yamlfile.Faults // notes of settings that nobody knows: where something is missing, one is often its cause

	flowNames []string // in lower case, because they become file names
}

// flowName returns a name that no other flow of the file has.
func (r *reader) flowName(wanted string) string {
	name := wanted
	for i := 2; slices.Contains(r.flowNames, strings.ToLower(name)); i++ {
		name = fmt.Sprint(wanted, "-", i)
	}
	r.flowNames = append(r.flowNames, strings.ToLower(name))
	return name
}

func (r *reader) fault(line int, format string, args ...any) {
	r.faults = append(r.faults, yamlfile.Fault{File: r.file, Line: line, Column: 1, Text: fmt.Sprintf(format, args...)})
}

func (r *reader) note(line int, format string, args ...any) {
	r.notes = append(r.notes, yamlfile.Fault{File: r.file, Line: line, Column: 1, Text: fmt.Sprintf(format, args...)})
}

// unknown notes a setting that nobody knows, with the one that was probably meant in place of name, a part of its key.
func (r *reader) unknown(line int, key, name string, known []string) {
	text := key + " is not known and passed over"
	if near, at := dataflow.Nearest(name, known), strings.LastIndex(key, "."+name)+1; near != "" {
		text += ": did you mean " + key[:at] + near + key[at+len(name):] + "?"
	}
	r.note(line, "%s", text)
	r.odd = append(r.odd, r.notes[len(r.notes)-1])
}

// result returns what was made, or all faults.
func (r *reader) result(flows []Flow, settings map[string]string) (*Result, error) {
	inOrder := func(a, b yamlfile.Fault) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) }
	if len(r.faults) > 0 {
		r.faults = append(r.faults, r.odd...)
	}
	slices.SortStableFunc(r.faults, inOrder)
	slices.SortStableFunc(r.notes, inOrder)
	if len(r.faults) > 0 {
		return nil, slices.Compact(r.faults)
	}
	return &Result{Flows: flows, Settings: settings, Notes: slices.Compact(r.notes)}, nil
}

// quoted is a text in YAML.
func quoted(text string) string { return strconv.Quote(text) }

// literal is a text in an expression.
func literal(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(text) + "'"
}

var otherSigns = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

// named makes a name that flows can have.
func named(parts ...string) string {
	return strings.Trim(otherSigns.ReplaceAllString(strings.Join(parts, "-"), "-"), "-._")
}

// connection names the Kafka with these properties, and adds them to the settings. names has those so far.
func connection(own, names, settings map[string]string) string {
	id := fmt.Sprint(own)
	if names[id] == "" {
		if names[id] = "default"; len(names) > 1 {
			names[id] = fmt.Sprint("kafka", len(names))
		}
		for name, value := range own {
			settings["connections.kafka."+names[id]+"."+name] = value
		}
	}
	return names[id]
}
