package flow

import (
	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow/flowjob"
	_ "github.com/weirstream/weir/flow/nifi"              // registers an optional part
	_ "github.com/weirstream/weir/internal/objstore/hdfs" // registers an optional part
	"github.com/weirstream/weir/sql/plan"
)

// Parse reads a flow, and file names it in faults. It finds all mistakes, except those that only the values of
// parameters without a default could show. The error is Faults.
func Parse(file string, text []byte) (*Flow, error) {
	return ParseWith(builtin.Connectors(), file, text)
}

// ParseWith is Parse for a flow that may use other connectors than Weir's own.
func ParseWith(connectors *spec.Registry, file string, text []byte) (*Flow, error) {
	return flowjob.Parse(connectors, file, text)
}

// Schema returns the JSON Schema of flow files, for editors.
func Schema() ([]byte, error) { return SchemaWith(builtin.Connectors()) }

// SchemaWith is Schema for other connectors than Weir's own.
func SchemaWith(connectors *spec.Registry) ([]byte, error) { return flowjob.Schema(connectors) }

// The types of package flowjob.
type (
	Case         = flowjob.Case
	Draft        = flowjob.Draft
	DraftOptions = flowjob.DraftOptions
	Ends         = flowjob.Ends
	Fault        = flowjob.Fault
	Faults       = flowjob.Faults
	Flow         = flowjob.Flow
	Options      = flowjob.Options
	Part         = flowjob.Part
	Place        = flowjob.Place
	Refusal      = flowjob.Refusal
	Role         = flowjob.Role
	Row          = flowjob.Row
	Sample       = flowjob.Sample
	Setting      = flowjob.Setting
	Settings     = flowjob.Settings
	Stage        = flowjob.Stage
	Step         = flowjob.Step
	Type         = flowjob.Type
)

// The constants of package flowjob.
const (
	PutBack = flowjob.PutBack
	Done    = flowjob.Done
	Refused = flowjob.Refused

	UserSetting   = flowjob.UserSetting
	BufferSetting = flowjob.BufferSetting

	SourceRole = flowjob.SourceRole
	StepRole   = flowjob.StepRole
	SinkRole   = flowjob.SinkRole

	Text       = flowjob.Text
	Whole      = flowjob.Whole
	Span       = flowjob.Span
	List       = flowjob.List
	Block      = flowjob.Block
	Expression = flowjob.Expression
	Fields     = flowjob.Fields
	Columns    = flowjob.Columns
)

// ParseIn calls [flowjob.ParseIn].
func ParseIn(o Options, file string, text []byte) (*Flow, error) {
	return flowjob.ParseIn(o, file, text)
}

// ParseDraft calls [flowjob.ParseDraft].
func ParseDraft(o DraftOptions, file string, text []byte) *Draft {
	return flowjob.ParseDraft(o, file, text)
}

// Is calls [flowjob.Is].
func Is(path string) (bool, error) { return flowjob.Is(path) }

// Written calls [flowjob.Written].
func Written(text []byte) []byte { return flowjob.Written(text) }

// ReadCases calls [flowjob.ReadCases].
func ReadCases(file string, tests *yaml.Node, inputs, outputs Ends) ([]Case, error) {
	return flowjob.ReadCases(file, tests, inputs, outputs)
}

// Differs calls [flowjob.Differs].
func Differs(want *yaml.Node, got []byte, spare ...string) string {
	return flowjob.Differs(want, got, spare...)
}

// PolicyPart calls [flowjob.PolicyPart].
func PolicyPart(action plan.Action, queue *spec.Output) Part {
	return flowjob.PolicyPart(action, queue)
}

// Verdict calls [flowjob.Verdict].
func Verdict(parts []Part) string { return flowjob.Verdict(parts) }

// PlaceOf calls [flowjob.PlaceOf].
func PlaceOf(text string) (p Place, ok bool) { return flowjob.PlaceOf(text) }

// Steps calls [flowjob.Steps].
func Steps() []Step { return flowjob.Steps() }

// SourceSettings calls [flowjob.SourceSettings].
func SourceSettings(s *spec.Source) []Setting { return flowjob.SourceSettings(s) }

// Short calls [flowjob.Short].
func Short(known []Setting) string { return flowjob.Short(known) }
