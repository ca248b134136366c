package driver

import (
	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/tail"
	"github.com/weirstream/weir/dataflow"
)

// Spec describes the tail connector.
func Spec() spec.Spec {
	return spec.Spec{Name: tail.Kind, Source: &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: "lines of log files as they grow and are rotated", Options: options, BadRecords: true, Codec: spec.CodecWithin(filesdecl.ValueField),
			ExactlyOnce: true, Guarantee: "checkpoints hold the position in each log, and in rotated files that are not fully read",
		},
		Driver: Source{}, Declare: declare, Replayable: true, Records: true,
		Preview: &spec.Preview{Doc: "the first lines of the logs", Adapt: adaptForPreview, Endless: true},
		Metadata: []spec.Metadata{
			spec.SplitMetadata("file", "The path of the log."),
			spec.OffsetMetadata("line", "The line in the log, counted from 1."),
		},
	}}
}

var options = []spec.Option{
	{Name: "path", Required: true, Dataset: spec.Files, Doc: "A log file or a glob pattern. `**` also searches subdirectories."},
	option.Names,
	option.Except,
	option.LineFormat,
	option.Match,
	{Name: "begins", Type: spec.Regexp, Doc: "The start of a multiline record. Other lines are appended to the previous record."},
	{Name: "start", Type: spec.Choice, Choices: []string{"beginning", "end", "oldest"}, Default: "beginning", Doc: "Where to start in a log without a stored position."},
	{Name: "empty", Type: spec.Choice, Choices: []string{"skip", "keep"}, Default: "skip", Doc: "`keep` turns blank lines into records too."},
	option.BadRecords,
}

func adaptForPreview(options map[string]string, _ int) error {
	delete(options, "start")
	return nil
}

func declare(in *spec.Input) {
	option.DeclareLines(in)
	if err := dataflow.CheckLocalPath(in.Values.Text("path")); err != nil {
		in.Fail("path", "tail: %v: the files source reads object stores and SFTP servers", err)
	}
	if in.Values.Has("begins") {
		in.Options["begins"] = "^(?:" + in.Values.Text("begins") + ")"
		if in.Pattern != "" {
			in.Pattern = "(?s)" + in.Pattern // as the driver does
		}
	}
}
