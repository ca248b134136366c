package driver

import (
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/upsert"
	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore"
)

// Spec describes the PostgreSQL connector.
func Spec(stores objstore.Openers) spec.Spec {
	const guarantee = "checkpoints hold the position in the database's log and never split a transaction. The server keeps the log while the flow is stopped; when you remove the flow, find its slot in pg_replication_slots and drop it with pg_drop_replication_slot"
	return spec.Spec{
		Name:   postgres.Kind,
		Source: changes.Spec(Source{}, "PostgreSQL tables and their changes (change data capture)", guarantee, sourceOptions),
		Sink:   upsert.Spec(Sink{Stores: stores}, "PostgreSQL"),
	}
}

var sourceOptions = []spec.Option{
	{Name: "slot", Doc: "The name of the replication slot, in place of `weir_FLOW_SOURCE`."},
	{Name: "publication", Doc: "An existing publication that contains the tables. Without it, Weir creates one."},
	{Name: "resume_slot", Type: spec.Boolean, Default: "false",
		Doc: "With `start: now`, reads the changes that an existing slot holds, in place of recreating the slot."},
}
