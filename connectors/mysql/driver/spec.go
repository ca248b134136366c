package driver

import (
	"github.com/weirstream/weir/connectors/mysql/mysqlspec"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore"
)

// Spec describes the MySQL connector.
func Spec(stores objstore.Openers) spec.Spec {
	return mysqlspec.With(Source{}, Sink{Stores: stores})
}
