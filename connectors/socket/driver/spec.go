package driver

import (
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/connectors/spec"
)

// SyslogSpec describes the syslog connector.
func SyslogSpec(logs *Logs) spec.Spec {
	return specOf(socket.SyslogKind, "syslog messages (RFC 3164 and 5424) that come by UDP, TCP or TLS", logs, func(in *spec.Input) {
		if _, err := time.LoadLocation(in.Values.Text("zone")); err != nil {
			in.Fail("zone", "there is no time zone %q: want one such as Europe/Berlin", in.Values.Text("zone"))
		}
	})
}

// LinesSpec describes the connector that accepts lines on a socket.
func LinesSpec(logs *Logs) spec.Spec {
	return specOf(socket.LinesKind, "lines that come by TCP or UDP, as netcat sends them", logs, option.DeclareLines)
}

func specOf(kind, doc string, logs *Logs, declare func(*spec.Input)) spec.Spec {
	return spec.Spec{Name: kind, Source: &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: doc, Options: options[kind], BadRecords: true, Codec: taken.Codec,
			Guarantee: "what came is read once, but who sends does not hear that it was taken, and what is under way when the flow stops is lost",
		},
		Driver: Source{Logs: logs}, RecordTime: true, Ticks: true, Records: true, Metadata: taken.Metadata,
		Declare: func(in *spec.Input) {
			declare(in)
			in.Check("", socket.CheckDoor(kind, in.Options))
		},
	}}
}

var listenOptions = []spec.Option{
	{Name: "address", Required: true, Dataset: spec.Address, Doc: "The host and port to listen on."},
	{Name: "from", Type: spec.List, Doc: "The networks or addresses that may send, such as `10.0.0.0/8`."},
	{Name: "certificate", Doc: "The PEM file of a TLS certificate on the listening node. It is read for each connection."},
	{Name: "key", Doc: "The PEM file of the certificate's key."},
	{Name: "clients", Doc: "A PEM file of the authorities from which senders need a certificate (mutual TLS)."},
	{Name: "quota", Type: spec.Size, Min: 8 << 20, Default: "1GiB", Doc: "How much unprocessed data may be stored on the node's disk."},
	option.BadRecords,
}

// options are those of each kind.
var options = map[string][]spec.Option{
	socket.SyslogKind: slices.Concat(listenOptions, []spec.Option{
		{Name: "protocol", Type: spec.Choice, Choices: []string{"udp", "tcp"}, Doc: "Listens for only one of the two."},
		{Name: "zone", Default: "UTC", Doc: "The time zone of timestamps that have none, such as `Europe/Berlin`."},
		{Name: "any", Type: spec.Boolean, Default: "false", Doc: "Accepts malformed input as a message with priority 13."},
	}),
	socket.LinesKind: slices.Concat(listenOptions, []spec.Option{
		{Name: "protocol", Type: spec.Choice, Choices: []string{"udp", "tcp"}, Doc: "`udp` receives datagrams instead of TCP connections."},
		option.LineFormat,
		option.Match,
		{Name: "acknowledge", Type: spec.Boolean, Default: "false", Doc: "Answers each line with `OK` and a line break once it is on disk."},
	}),
}
