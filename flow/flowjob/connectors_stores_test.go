package flowjob_test

import (
	"reflect"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore"
)

// A driver that has a field for the object stores gets them. Without them, it would open only local folders.
func TestDriversHaveTheObjectStores(t *testing.T) {
	connectors, found := builtin.Connectors(), 0
	verify := func(driver any) {
		for field, value := range reflect.Indirect(reflect.ValueOf(driver)).Fields() {
			if field.Type != reflect.TypeFor[objstore.Openers]() && field.Type != reflect.TypeFor[tablestore.Opener]() {
				continue
			}
			found++
			if value.IsNil() {
				t.Errorf("%T.%s is nil: set it in the connector's Spec", driver, field.Name)
			}
		}
	}
	for _, driver := range connectors.SourceDrivers() {
		verify(driver)
	}
	for _, driver := range connectors.SinkDrivers() {
		verify(driver)
	}
	if found == 0 || connectors.LakeStores()["s3"] == nil {
		t.Errorf("%d drivers have object stores, and those of the lake are %v", found, connectors.LakeStores())
	}
}
