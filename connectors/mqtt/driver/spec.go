package driver

import (
	"slices"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	mqttdecl "github.com/weirstream/weir/connectors/mqtt"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore"
)

// Spec describes the MQTT connector.
func Spec(stores objstore.Openers) spec.Spec {
	return spec.Spec{
		Name: mqttdecl.Kind,
		Source: &spec.Source{
			Endpoint: spec.Endpoint{
				Doc: "messages of an MQTT broker", Options: sourceOptions, BadRecords: true, Codec: taken.Codec,
				ExactlyOnce: true, Guarantee: "a message is acknowledged once it is in a checkpoint, and redelivered messages are recognized",
			},
			Driver: Source{}, RecordTime: true, Ticks: true, Records: true, Metadata: taken.Metadata,
			Declare: func(in *spec.Input) { in.Check("url", mqttdecl.CheckURL(in.Values.Text("url"))) },
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{
				Doc: "a topic of an MQTT broker, one JSON object per row", Options: sinkOptions, BadRecords: true,
				Guarantee: "a message that the broker did not acknowledge is published again",
			},
			Driver: Sink{Stores: stores}, Remote: true, Rejects: spec.RejectsBatches,
			Declare: func(out *spec.Output) {
				out.Check("", mqttdecl.To(out.Values.Text("url"), out.Values.Text("topic")).Err)
			},
		},
	}
}

const mqttTopic spec.DatasetKind = "mqtt topic"

var brokerOptions = []spec.Option{
	{Name: "url", Required: true, Doc: "The broker, as `mqtt://HOST:PORT`. Use `mqtts://` for TLS."},
	option.User,
	option.Password,
}

var sourceOptions = slices.Concat(brokerOptions, []spec.Option{
	{Name: "topics", Type: spec.List, Required: true, Dataset: mqttTopic, Doc: "A topic filter or a list of them."},
	{Name: "format", Type: spec.Choice, Choices: []string{"json", "text"}, Default: "json", Doc: "`json` parses the payload into `value`. `text` keeps it as a string."},
	{Name: "client", Doc: "The client ID, in place of one made from the names of job and source. It must be unique."},
	option.BadRecords,
})

var sinkOptions = slices.Concat(brokerOptions, []spec.Option{
	{Name: "topic", Type: spec.Template, Required: true, Dataset: mqttTopic, Doc: "The topic. `{column}` stands for that column's value."},
	{Name: "retain", Type: spec.Boolean, Default: "false", Doc: "Publishes retained messages."},
}, option.Outbox(batch))
