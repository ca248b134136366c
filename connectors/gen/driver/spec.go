package driver

import (
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
)

// Spec describes the connector that generates rows with a function of a Go job.
func Spec() spec.Spec {
	return spec.Spec{Name: gen.Kind, Source: &spec.Source{
		Endpoint: spec.Endpoint{Doc: "generated rows", Options: options, GoOnly: true, ExactlyOnce: true, Guarantee: "checkpoints hold the number of the next row"},
		Driver:   Source{}, Bounded: true, Replayable: true,
	}}
}

var options = []spec.Option{
	{Name: "splits", Type: spec.Integer, Min: 1, Default: "8", Doc: "The number of splits."},
	{Name: "count", Type: spec.Integer, Doc: "The number of rows of all splits. Without it, the source never ends."},
	{Name: "rate", Type: spec.Number, Doc: "The number of rows per second."},
}

// DatagenSpec describes the connector that generates rows for declared columns.
func DatagenSpec() spec.Spec {
	return spec.Spec{Name: "datagen", Source: &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: "generated rows with the declared columns, the same in every run", Options: datagenOptions,
			ExactlyOnce: true, Guarantee: "checkpoints hold the number of the next row",
		},
		Driver: Datagen{}, Declare: declareDatagen, Replayable: true, Columnar: true,
		Preview: &spec.Preview{Doc: "the first generated rows", Adapt: adaptForPreview},
	}}
}

func adaptForPreview(options map[string]string, _ int) error {
	options["unpaced"] = "true"
	return nil
}

const generateOption = "generate"

var datagenOptions = []spec.Option{
	{Name: "rows_per_second", Type: spec.Number, Min: 1, Default: "10000", Doc: "The rate of all subtasks together."},
	{Name: "number_of_rows", Type: spec.Integer, Doc: "Where the source ends. Without it and without a sequence, it never does."},
	{Name: generateOption, Stored: fieldsPrefix, Type: spec.Map, Doc: "[Settings of columns](#values), such as `{id.kind: sequence, id.start: 1, id.end: 9}`."},
	{Name: "start_time", Type: spec.Time, Default: "2026-01-01T00:00:00Z", Doc: "The value of timestamps in the first row."},
	{Name: "splits", Type: spec.Integer, Min: 1, Default: "1", Doc: "How many subtasks can share the work."},
	{Name: "columns", Internal: true},                     // the schema of the declared fields
	{Name: "unpaced", Type: spec.Boolean, Internal: true}, // of a preview: rows_per_second decides only the timestamps
}

// TimerSpec describes the connector that emits records at an interval.
func TimerSpec() spec.Spec {
	return spec.Spec{Name: gen.TimerKind, Source: &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: "a record at a fixed interval", Options: timerOptions, Codec: spec.CodecWithin(files.ValueField),
			ExactlyOnce: true, Guarantee: "checkpoints hold the last tick; of the ticks that are missed, only the latest is emitted",
		},
		Driver: Timer{}, Declare: declareTimer, Replayable: true, RecordTime: true, Ticks: true, Records: true,
	}}
}

var timerOptions = []spec.Option{
	{Name: "every", Type: spec.Duration, Required: true, Unless: "cron", Doc: "The interval between ticks, at least `1ms`."},
	cron.Option, cron.Zone,
	{Name: "text", Doc: "The content of each record, which is empty otherwise."},
	{Name: "random_size", Type: spec.Size, Doc: "Fills each record with so many random letters and digits, at most `16MiB`."},
	{Name: "records", Type: spec.Integer, Min: 1, Default: "1", Doc: "The number of records for each tick."},
	option.LineFormat,
}
