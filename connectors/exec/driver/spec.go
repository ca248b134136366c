package driver

import (
	"github.com/weirstream/weir/connectors/exec"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/spec"
)

// Spec describes the exec connector.
func Spec(logs *taken.Logs) spec.Spec {
	return spec.Spec{Name: exec.Kind, Source: &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: "lines that a command prints", Options: options, BadRecords: true, Codec: taken.Codec,
			Guarantee: "output is read once, but a command that fails or is stopped with the flow starts from scratch",
		},
		Driver: Source{Logs: logs}, Declare: option.DeclareLines, Bounded: true, RecordTime: true, Ticks: true, Records: true, Metadata: taken.Metadata,
	}}
}

var options = []spec.Option{
	{Name: "command", Type: spec.Command, Required: true, Doc: "The program and its arguments, as a list. No shell reads them."},
	{Name: "every", Type: spec.Duration, Doc: "Runs the command at the start and at each multiple of this interval in UTC, and not just once."},
	{Name: "folder", Default: "/", Doc: "The working directory."},
	{Name: "env", Stored: "env.", Type: spec.Map, Secret: true, Doc: "Extra environment variables, such as `{TOKEN: \"${secret:api}\"}`."},
	option.LineFormat,
	option.Match,
	option.BadRecords,
}
