package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
)

// emptyBucket returns the URL of an S3 server without objects. It counts the requests that are not the cluster's.
func emptyBucket(t *testing.T, requests *atomic.Int64) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=cluster/") {
			requests.Add(1)
		}
		if r.URL.Query().Has("list-type") {
			fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
			return
		}
		http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// Commands look for tables at the lake's endpoint, and never at the default one.
func TestCommandsUseLakeEndpoint(t *testing.T) {
	var atCluster, atOwn, atDefault atomic.Int64
	t.Chdir(t.TempDir())
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": emptyBucket(t, &atDefault), "OWN_ENDPOINT": emptyBucket(t, &atOwn),
		"AWS_ACCESS_KEY_ID": "user", "AWS_SECRET_ACCESS_KEY": "key", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	const lake = "s3://depot/lake?access_key=cluster&secret_key=key&endpoint="
	startGuarded(t, node.Options{Lake: lake + emptyBucket(t, &atCluster)}).export()
	rig.WriteFile(t, "v.sql", "CREATE MATERIALIZED VIEW gold.v AS SELECT id FROM raw.parcels;")
	expect := func(variable string, want *atomic.Int64, commands ...string) {
		t.Helper()
		t.Setenv("WEIR_LAKE", variable)
		for _, command := range commands {
			_, _, err := weir(t, strings.Fields(command)...) // it finds no table
			right := want.Swap(0)
			if wrong := atCluster.Swap(0) + atOwn.Swap(0) + atDefault.Swap(0); right == 0 || wrong > 0 {
				t.Errorf("WEIR_LAKE=%s weir %s: %d right and %d wrong requests: %v", variable, command, right, wrong, err)
			}
		}
	}
	all := []string{"run v.sql", "apply .", "explain v.sql", "build v.sql", "errors list v.sql", "table info raw.parcels"}
	expect("", &atCluster, all...)
	expect("s3://depot/lake/?endpoint=${env:OWN_ENDPOINT}", &atOwn, append(all, "table info s3://depot/lake/raw/parcels")...)
	expect("s3://depot/lake?access_key=mine&secret_key=key", &atCluster, "run v.sql")
	expect("s3://another/lake", &atCluster, "run v.sql")

	startGuarded(t, node.Options{Lake: lake + "${env:OWN_ENDPOINT}"}).export()
	expectOutput(t, "!run v.sql", "warning: using AWS_ENDPOINT_URL")
}
