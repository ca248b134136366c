// Package builtin lists everything that is linked into the binary: connectors, and object-store drivers by scheme.
//
// Each call returns new drivers, which belong to the caller.
package builtin

import (
	"reflect"

	batch "github.com/weirstream/weir/connectors/batch/driver"
	console "github.com/weirstream/weir/connectors/console/driver"
	delta "github.com/weirstream/weir/connectors/delta/driver"
	exec "github.com/weirstream/weir/connectors/exec/driver"
	files "github.com/weirstream/weir/connectors/files/driver"
	flume "github.com/weirstream/weir/connectors/flume/driver"
	gen "github.com/weirstream/weir/connectors/gen/driver"
	http "github.com/weirstream/weir/connectors/http/driver"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	mqtt "github.com/weirstream/weir/connectors/mqtt/driver"
	mysql "github.com/weirstream/weir/connectors/mysql/driver"
	postgres "github.com/weirstream/weir/connectors/postgres/driver"
	redis "github.com/weirstream/weir/connectors/redis/driver"
	socket "github.com/weirstream/weir/connectors/socket/driver"
	"github.com/weirstream/weir/connectors/spec"
	tail "github.com/weirstream/weir/connectors/tail/driver"
	view "github.com/weirstream/weir/connectors/view/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/stream/spi"
)

// Connectors returns Weir's own connectors. A new connector is one more line here.
func Connectors() *spec.Registry {
	logs, openers := new(socket.Logs), Openers()
	return spec.NewRegistry(
		kafka.Spec(),
		delta.Spec(openers),
		files.Spec(openers),
		tail.Spec(),
		http.Spec(openers),
		http.WebhookSpec(openers),
		socket.SyslogSpec(logs),
		socket.LinesSpec(logs),
		exec.Spec(logs),
		redis.Spec(openers),
		mqtt.Spec(openers),
		flume.Spec(openers, logs),
		flume.KafkaSpec(),
		http.OpenSearchSpec(openers),
		postgres.Spec(openers),
		mysql.Spec(openers),
		console.Spec(),
		console.BlackholeSpec(),
		gen.DatagenSpec(),
		gen.TimerSpec(),
		gen.Spec(),
		batch.Spec(openers),
		view.Spec(openers),
	)
}

// Sources returns the source drivers by kind.
func Sources() map[string]spi.SourceDriver { return Connectors().SourceDrivers() }

// Sinks returns the sink drivers by kind.
func Sinks() map[string]spi.SinkDriver { return Connectors().SinkDrivers() }

// ValueCodec returns the codec of an operator's format.
func ValueCodec(op dataflow.Operator, elem reflect.Type) (spi.Codec, error) {
	return Connectors().ValueCodec(op, elem)
}

// Openers returns the object-store drivers by URL scheme.
func Openers() objstore.Openers { return stores.Openers() }
