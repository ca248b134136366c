package driver

import (
	"github.com/weirstream/weir/connectors/batch"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore"
)

// Spec describes the connector that calls a function of a Go job.
func Spec(stores objstore.Openers) spec.Spec {
	return spec.Spec{Name: batch.Kind, Sink: &spec.Sink{
		Endpoint: spec.Endpoint{
			Doc: "to a function, once for each checkpoint", Options: options, GoOnly: true, BadRecords: true,
			Guarantee: "a batch may be passed again, with the same ID",
		},
		Driver: Sink{Stores: stores},
	}}
}

var options = option.Outbox(objectRows)
