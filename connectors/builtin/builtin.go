// Package builtin lists everything that is linked into the binary: connectors, and object-store drivers by scheme.
//
// Each call returns new drivers, which belong to the caller.
package builtin

import (
	"reflect"

	"github.com/weirstream/weir/connectors/builtin/registry"
	mysql "github.com/weirstream/weir/connectors/mysql/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/stream/spi"
)

// Connectors returns Weir's own connectors, which package registry lists, with all drivers and object stores.
func Connectors() *spec.Registry {
	openers := Openers()
	return registry.New(openers, mysql.Spec(openers))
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
