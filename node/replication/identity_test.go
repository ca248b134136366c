package replication

import (
	"testing"

	"github.com/weirstream/weir/internal/control"
)

// The identity of a store is recorded in databases, so it must outlast a rotation of keys.
func TestStoreID(t *testing.T) {
	id := storeID("s3://b/cp?endpoint=http://one&secret_key=old")
	for location, same := range map[string]bool{
		"s3://b/cp/?secret_key=new&tries=5&endpoint=http://one": true,
		"s3://b/cp?endpoint=http://two":                         false,
		"s3://b/staging?endpoint=http://one":                    false,
	} {
		if got := storeID(location); (got == id) != same {
			t.Errorf("%s is %s, and the first store is %s", location, got, id)
		}
	}
}

func TestADeploymentGetsTheIdentity(t *testing.T) {
	id := NewIdentity("c1", "s3://b/cp")
	got := id.AddTo(control.Deploy{LastEpoch: 3}).(control.Deploy).Settings
	if got["cluster.id"] != "c1" || got["cluster.store"] == "" || got["pipeline.checkpointed"] != "true" {
		t.Errorf("it gets %v", got)
	}
}
