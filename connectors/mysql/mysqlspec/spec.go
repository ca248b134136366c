package mysqlspec

import (
	"context"
	"errors"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/upsert"
	mysqldecl "github.com/weirstream/weir/connectors/mysql"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// With describes the MySQL connector with these drivers.
func With(source spi.SourceDriver, sink spi.SinkDriver) spec.Spec {
	const guarantee = "checkpoints hold the transactions of the database's log that were read, and never come within one. A flow may be stopped for as long as the server keeps its log (binlog_expire_logs_seconds)"
	return spec.Spec{
		Name:   mysqldecl.Kind,
		Source: changes.Spec(source, "MySQL or MariaDB tables and their changes (change data capture)", guarantee, SourceOptions),
		Sink:   upsert.Spec(sink, "MySQL or MariaDB"),
	}
}

// The values of the option unlogged_changes.
const (
	TakeSnapshot = "snapshot"
	StopFlow     = "stop"
	Ignore       = "ignore"
)

// SourceOptions are the options that the source has besides those of all databases.
var SourceOptions = []spec.Option{
	{Name: "unlogged_changes", Type: spec.Choice, Choices: []string{TakeSnapshot, StopFlow, Ignore},
		Doc: "The reaction to [unlogged changes](#schema-changes-and-unlogged-changes): `snapshot` in a mirror, otherwise `stop`, with only a warning for cascades."},
}

// Bounder is the part of the source driver that compiling a job needs.
type Bounder struct{}

// Bound implements spi.Bounder.
func (Bounder) Bound(dataflow.Connector) (map[string]string, error) {
	return map[string]string{"once": "true"}, nil
}

// WithoutDrivers describes a MySQL connector whose jobs compile but cannot run.
func WithoutDrivers() spec.Spec { return With(absent{}, absent{}) }

var errAbsent = errors.New("this program has no MySQL driver: run the job with weir")

// absent stands in for both drivers.
type absent struct{ Bounder }

func (absent) Check(dataflow.Connector, map[string]string) error { return errAbsent }

func (absent) Open(context.Context, spi.Env, []dataflow.SplitState, spi.SourceRunner) (spi.Reader, error) {
	return nil, errAbsent
}

func (absent) OpenWriter(context.Context, spi.Env, map[int][]byte) (spi.Writer, error) {
	return nil, errAbsent
}

func (absent) OpenCommitter(context.Context, spi.Env) (spi.Committer, error) { return nil, errAbsent }
