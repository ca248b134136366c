// Package builtin is the table of everything that is linked into the binary:
// connector drivers by kind and object-store drivers by scheme.
//
// The maps are made anew at each call and belong to the caller.
package builtin

import (
	"reflect"

	batchdecl "github.com/weirstream/weir/connectors/batch"
	batch "github.com/weirstream/weir/connectors/batch/driver"
	deltadecl "github.com/weirstream/weir/connectors/delta"
	delta "github.com/weirstream/weir/connectors/delta/driver"
	execdecl "github.com/weirstream/weir/connectors/exec"
	exec "github.com/weirstream/weir/connectors/exec/driver"
	filesdecl "github.com/weirstream/weir/connectors/files"
	files "github.com/weirstream/weir/connectors/files/driver"
	gendecl "github.com/weirstream/weir/connectors/gen"
	gen "github.com/weirstream/weir/connectors/gen/driver"
	httpdecl "github.com/weirstream/weir/connectors/http"
	http "github.com/weirstream/weir/connectors/http/driver"
	kafkadecl "github.com/weirstream/weir/connectors/kafka"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	mqttdecl "github.com/weirstream/weir/connectors/mqtt"
	mqtt "github.com/weirstream/weir/connectors/mqtt/driver"
	mysqldecl "github.com/weirstream/weir/connectors/mysql"
	mysql "github.com/weirstream/weir/connectors/mysql/driver"
	postgresdecl "github.com/weirstream/weir/connectors/postgres"
	postgres "github.com/weirstream/weir/connectors/postgres/driver"
	redisdecl "github.com/weirstream/weir/connectors/redis"
	redis "github.com/weirstream/weir/connectors/redis/driver"
	socketdecl "github.com/weirstream/weir/connectors/socket"
	socket "github.com/weirstream/weir/connectors/socket/driver"
	taildecl "github.com/weirstream/weir/connectors/tail"
	tail "github.com/weirstream/weir/connectors/tail/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/stream/spi"
)

// Sources returns the source drivers by kind.
func Sources() map[string]spi.SourceDriver {
	logs := new(socket.Logs)
	return map[string]spi.SourceDriver{
		kafkadecl.Kind: kafka.Source{}, gendecl.Kind: gen.Source{}, filesdecl.Kind: files.Source{}, taildecl.Kind: tail.Source{}, deltadecl.Kind: delta.Source{},
		httpdecl.Kind: http.Source{}, httpdecl.ListenKind: http.Listener{Doors: new(http.Doors)},
		socketdecl.SyslogKind: socket.Source{Logs: logs}, socketdecl.LinesKind: socket.Source{Logs: logs}, execdecl.Kind: exec.Source{Logs: logs},
		redisdecl.Kind: redis.Source{}, mqttdecl.Kind: mqtt.Source{},
		postgresdecl.Kind: postgres.Source{}, mysqldecl.Kind: mysql.Source{},
	}
}

// Sinks returns the sink drivers by kind.
func Sinks() map[string]spi.SinkDriver {
	return map[string]spi.SinkDriver{
		kafkadecl.Kind: kafka.Sink{Producers: new(kafka.Producers)}, deltadecl.Kind: delta.Sink{}, filesdecl.Kind: files.Sink{}, httpdecl.Kind: http.Sink{},
		httpdecl.BulkKind: http.Bulk{}, redisdecl.Kind: redis.Sink{}, mqttdecl.Kind: mqtt.Sink{},
		deltadecl.MirrorKind: delta.Mirror{}, batchdecl.Kind: batch.Sink{},
		postgresdecl.Kind: postgres.Sink{}, mysqldecl.Kind: mysql.Sink{},
	}
}

// Openers returns the object-store drivers by URL scheme.
func Openers() objstore.Openers { return stores.Openers() }

// ValueCodec makes the codec of a connector's format: for the rows of op, or for
// the value within them where they are whole Kafka records.
func ValueCodec(op dataflow.Operator, elem reflect.Type) (spi.Codec, error) {
	if op.Connector.Kind == filesdecl.Kind && (op.Connector.Format == "csv" || op.Connector.Format == "whole") {
		return nil, nil // lines are not values one by one: the driver has its own
	}
	if value, ok := kafkadecl.ValueField(elem); ok && op.Kind == dataflow.KindSource {
		elem = value.Type
	}
	if value, ok := httpdecl.ValueField(elem); ok {
		elem = value.Type
	}
	if value, ok := filesdecl.ValueField(elem); ok {
		elem = value.Type
	}
	return codec.ForFormat(op.Connector.Format, elem)
}
