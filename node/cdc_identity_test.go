package node

import "testing"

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
