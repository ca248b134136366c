package driver

import (
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/upsert"
	mysqldecl "github.com/weirstream/weir/connectors/mysql"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore"
)

// Spec describes the MySQL connector.
func Spec(stores objstore.Openers) spec.Spec {
	const guarantee = "checkpoints hold the transactions of the database's log that were read, and never come within one. A flow may be stopped for as long as the server keeps its log (binlog_expire_logs_seconds)"
	return spec.Spec{
		Name:   mysqldecl.Kind,
		Source: changes.Spec(Source{}, "MySQL or MariaDB tables and their changes (change data capture)", guarantee, sourceOptions),
		Sink:   upsert.Spec(Sink{Stores: stores}, "MySQL or MariaDB"),
	}
}

var sourceOptions = []spec.Option{
	{Name: "unlogged_changes", Type: spec.Choice, Choices: []string{takeSnapshot, stopFlow, ignore},
		Doc: "The reaction to [unlogged changes](#schema-changes-and-unlogged-changes): `snapshot` in a mirror, otherwise `stop`, with only a warning for cascades."},
}
