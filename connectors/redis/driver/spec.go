package driver

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	redisdecl "github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore"
)

// Spec describes the Redis connector.
func Spec(stores objstore.Openers) spec.Spec {
	return spec.Spec{
		Name: redisdecl.Kind,
		Source: &spec.Source{
			Endpoint: spec.Endpoint{
				Doc: "entries of a stream of Redis or Valkey", Options: sourceOptions, BadRecords: true, Codec: taken.Codec,
				ExactlyOnce: true, Guarantee: "checkpoints hold the id of the last entry",
			},
			Driver: Source{}, Replayable: true, RecordTime: true, Ticks: true, Records: true, Metadata: taken.Metadata,
			Declare: func(in *spec.Input) { in.Check("url", redisdecl.CheckURL(in.Values.Text("url"))) },
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{
				Doc: "a stream of Redis or Valkey, or a key for each row", Options: sinkOptions, BadRecords: true,
				ExactlyOnce: true, Guarantee: "a batch of a stream is known by a mark beside it, and the row of a key is the same however often it is written",
			},
			Driver: Sink{Stores: stores}, Declare: declareSink, Remote: true, Rejects: spec.RejectsBatches, KeyOption: "key", Deletes: true,
		},
	}
}

var serverOptions = []spec.Option{
	{Name: "url", Required: true, Doc: "The server and database, as `redis://HOST:PORT/DB`. Use `rediss://` for TLS."},
	{Name: "user", Doc: "The name of the user, if it is not the default user."},
	option.Password,
}

var sourceOptions = slices.Concat(serverOptions, []spec.Option{
	{Name: "stream", Required: true, Dataset: "stream", Doc: "The key of the stream."},
	{Name: "field", Doc: "The entry field that holds the record as JSON. Without it, the entry's fields are the record."},
	{Name: "start", Type: spec.Choice, Choices: []string{"beginning", "end"}, Default: "beginning", Doc: "Where a new job starts."},
	option.BadRecords,
})

var sinkOptions = slices.Concat(serverOptions, []spec.Option{
	{Name: "stream", Dataset: "stream", Doc: "The stream that gets one entry for each row, with the columns as fields."},
	{Name: "max_len", Type: spec.Integer, Min: 1, Doc: "With `stream`: the approximate number of entries to keep."},
	{Name: "key", Type: spec.Template, Dataset: "keys", Doc: "The key for each row. `{column}` stands for that column's value, as in `price:{sku}`."},
	{Name: "type", Type: spec.Choice, Choices: []string{"hash", "string"}, Default: "hash", Doc: "With `key`: the columns as a hash, or the row as a JSON string."},
	{Name: "expire", Type: spec.Duration, Doc: "With `key`: how long a key lives after its latest write."},
	spec.ChangesOption,
	{Name: spec.DroppedOption, Internal: true, Verbatim: true},
}, option.Outbox(batch))

func declareSink(out *spec.Output) {
	v := out.Values
	out.Check("url", redisdecl.CheckURL(v.Text("url")))
	switch {
	case (v.Text("stream") == "") == (v.Text("key") == ""):
		out.Fail("key", "rows go to one place: stream: NAME, or key: price:{sku}")
	case v.Has("stream"):
		for _, name := range []string{"type", "expire"} {
			if v.Has(name) {
				out.Fail(name, "%s is for rows that have a key each: leave it out", name)
			}
		}
	case v.Has("max_len"):
		out.Fail("max_len", "max_len is the length of a stream: leave it out")
	default:
		out.Options["type"] = cmp.Or(v.Text("type"), "hash")
	}
}
