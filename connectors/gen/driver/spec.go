package driver

import (
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/spec"
)

// Spec describes the connector that generates rows with a function of a Go job.
func Spec() spec.Spec {
	return spec.Spec{Name: gen.Kind, Source: &spec.Source{
		Endpoint: spec.Endpoint{Doc: "generated rows", Options: options, GoOnly: true, ExactlyOnce: true, Guarantee: "checkpoints hold the number of the next row"},
		Driver:   Source{}, Bounded: true, Replayable: true,
	}}
}

var options = []spec.Option{
	{Name: "splits", Type: spec.Integer, Min: 1, Default: "8", Doc: "The number of splits."},
	{Name: "count", Type: spec.Integer, Doc: "The number of rows of all splits. Without it, the source never ends."},
	{Name: "rate", Type: spec.Number, Doc: "The number of rows per second."},
}
