// Package view reads what a Delta table says about itself as a materialized view: its owner, its definition, and the
// input positions that each version reflects. connectors/view writes such tables.
//
// Concurrency: all values are plain data. Durability: docs/internals/format/view.md describes the stored form.
package view

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/progress"
)

// The table properties of a view, besides deltalake.ViewOwnerProperty.
const (
	definitionProperty  = "weir.view.definition"
	fingerprintProperty = "weir.view.fingerprint"
	appendOnlyProperty  = "weir.view.appendOnly"
	keyProperty         = "weir.view.key"
	continuedProperty   = "weir.view.continued"
)

// ConsistencyProperty is the table property by which a view opts out of rounds. It is "strong" or "eventual".
const ConsistencyProperty = "weir.consistency"

// Eventual reports whether a view with some properties may mix versions of a table that reaches it on several paths.
func Eventual(properties map[string]string) bool {
	return properties[ConsistencyProperty] == "eventual"
}

// Info describes a materialized view.
type Info struct {
	Owner       string   // the name of the job that maintains it
	Definition  string   // the script that defines it
	Fingerprint string   // of the meaning of its query
	AppendOnly  bool     // no commit updates or deletes a row, unless the view is rebuilt
	Key         []string // columns that identify a row; nil if none are known to
	Retired     string   // the time since which no job updates it, if it is marked so
	Continued   bool     // some rows are those of an earlier query, whose input cannot be replayed
}

// Describe returns the description of a view, and false if the table is not one.
func Describe(p *deltalake.Protocol, m *deltalake.Metadata) (Info, bool) {
	if !p.IsView() {
		return Info{}, false
	}
	c := m.Configuration
	info := Info{Owner: c[deltalake.ViewOwnerProperty], Definition: c[definitionProperty], Fingerprint: c[fingerprintProperty], AppendOnly: c[appendOnlyProperty] == "true"}
	info.Retired = c[retiredProperty]
	info.Continued = c[continuedProperty] == "true"
	if json.Unmarshal([]byte(c[keyProperty]), &info.Key) != nil {
		info.Key = nil
	}
	return info, true
}

// Properties returns the properties that make a new table this view. Creating it needs TableOptions.MaintainsView.
func (i Info) Properties() map[string]string {
	p := map[string]string{
		"delta.feature." + deltalake.ViewFeature: "supported", deltalake.ViewOwnerProperty: i.Owner,
		definitionProperty: i.Definition, fingerprintProperty: i.Fingerprint, appendOnlyProperty: strconv.FormatBool(i.AppendOnly),
	}
	if i.Continued {
		p[continuedProperty] = "true"
	}
	if i.Key != nil {
		key, _ := json.Marshal(i.Key) // strings cannot fail
		p[keyProperty] = string(key)
	}
	return p
}

// Domain is the metadata domain that holds the Record of a version.
const Domain = "weir.view"

// The folders of a view with the logs of unpublished builds, and with input positions that are too long for a Record.
const (
	StagingDir = "_weir_view/staging/"
	InputsDir  = "_weir_view/inputs/"
)

// Format is the version of the stored form.
const Format = 1

// Progress is the part of a Record that the commits of other tables have too.
type Progress = progress.Record

// A Record is what each commit of a view's job says about the version that it makes.
type Record struct {
	Format  int   `json:"format"`
	Version int64 `json:"version"` // of the table; if it is not the snapshot's, somebody else has committed since

	// Build identifies the run of the query, from empty state on, that computed the rows. Replaced are the latest
	// builds before it.
	Build    string   `json:"build"`
	Replaced []string `json:"replaced,omitempty"`

	Progress
	Changed uint64 `json:"changed,omitempty"` // identifies the last checkpoint of the build that changed rows; it only grows
	Swept   int64  `json:"swept,omitempty"`   // the files of the versions before this one may have been deleted
	Staged  bool   `json:"staged,omitempty"`  // in a staging log: the job decides when the build is published

	// One of these has the inputs. Use ReadInputs.
	Inputs     json.RawMessage `json:"inputs,omitempty"`
	InputsFile string          `json:"inputs_file,omitempty"`
}

// RecordOf returns the record of a version of a view. It returns nil if the job has not committed a result yet.
func RecordOf(s *deltalake.Snapshot) (*Record, error) {
	text, ok := s.Domain(Domain)
	if !ok {
		return nil, nil
	}
	return ParseRecord(text, s.Version())
}

// ParseRecord returns the record that a version has in its Domain.
func ParseRecord(text string, version int64) (*Record, error) {
	r := new(Record)
	if err := json.Unmarshal([]byte(text), r); err != nil {
		return nil, fmt.Errorf("the metadata domain %s of version %d is damaged: %w", Domain, version, err)
	}
	if r.Format != Format {
		return nil, fmt.Errorf("the view has the format %d, and this weir knows only format %d: use a newer weir", r.Format, Format)
	}
	return r, nil
}

// An Input is a source of the view's query, and how far a version reflects it.
type Input struct {
	Name string `json:"name"` // of its node in the plan, and of its operator
	// Connector and Datasets say what it reads. They are empty for a source that is not a scan of the plan.
	Connector string   `json:"connector,omitempty"`
	Datasets  []string `json:"datasets,omitempty"`

	Splits    []Split `json:"splits"`              // sorted by name
	Ended     bool    `json:"ended,omitempty"`     // it was read to its end
	Watermark *int64  `json:"watermark,omitempty"` // the lowest of its subtasks, as in Record

	Overrides []Override `json:"overrides,omitempty"` // oldest first
}

// An Override is a record of an input that a user has skipped or corrected.
type Override struct {
	Split  string `json:"split"`
	Offset int64  `json:"offset"`
	Record string `json:"record,omitempty"` // that was read in its place; empty if it was skipped
	Patch  bool   `json:"patch,omitempty"`  // Record replaced only its own fields
}

// A Split is the position in a partition, a file or a log, as the source has it in its checkpoints.
type Split struct {
	Name     string          `json:"name"`
	Position json.RawMessage `json:"position,omitempty"`
	Bytes    []byte          `json:"bytes,omitempty"` // in place of a Position that is not JSON
}

// ReadInputs returns the inputs, sorted by name. store is that of the view.
func (r *Record) ReadInputs(ctx context.Context, store deltalake.Store) (inputs []Input, err error) {
	text := r.Inputs
	if r.InputsFile != "" {
		if text, err = store.Get(ctx, r.InputsFile); err != nil {
			return nil, fmt.Errorf("read the input positions of version %d: %w", r.Version, err)
		}
	}
	if err := json.Unmarshal(text, &inputs); err != nil {
		return nil, fmt.Errorf("the input positions of version %d are damaged: %w", r.Version, err)
	}
	return inputs, nil
}
