package registry

import (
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
	"github.com/weirstream/weir/connectors/mysql/mysqlspec"
	postgres "github.com/weirstream/weir/connectors/postgres/driver"
	redis "github.com/weirstream/weir/connectors/redis/driver"
	socket "github.com/weirstream/weir/connectors/socket/driver"
	"github.com/weirstream/weir/connectors/spec"
	tail "github.com/weirstream/weir/connectors/tail/driver"
	view "github.com/weirstream/weir/connectors/view/driver"
	"github.com/weirstream/weir/internal/objstore"
)

// New returns Weir's own connectors. A new connector is one more line here.
func New(stores objstore.Openers, mysql spec.Spec) *spec.Registry {
	logs := new(socket.Logs)
	return spec.NewRegistry(
		kafka.SpecWithArchives(stores),
		delta.Spec(stores),
		files.Spec(stores),
		tail.Spec(),
		http.Spec(stores),
		http.WebhookSpec(stores),
		socket.SyslogSpec(logs),
		socket.LinesSpec(logs),
		exec.Spec(logs),
		redis.Spec(stores),
		mqtt.Spec(stores),
		flume.Spec(stores, logs),
		flume.KafkaSpec(),
		kafka.ArchiveSpec(stores),
		http.OpenSearchSpec(stores),
		postgres.Spec(stores),
		mysql,
		console.Spec(),
		console.BlackholeSpec(),
		gen.DatagenSpec(),
		gen.TimerSpec(),
		gen.Spec(),
		batch.Spec(stores),
		view.Spec(stores),
	)
}

// WithoutMySQLDrivers returns connectors that compile every job, and run those that do not use MySQL.
func WithoutMySQLDrivers(stores objstore.Openers) *spec.Registry {
	return New(stores, mysqlspec.WithoutDrivers())
}
