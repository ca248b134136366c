package node

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
)

// No spelling of a URL reaches a closed table or the checkpoints. Deciding opens none of them.
func TestPermitOnBuckets(t *testing.T) {
	p := &Permit{
		lake: "s3://b/lake?region=r", who: catalog.Person{Name: "ann"},
		files: FileRules{Allowed: []string{"s3://b", "gs://c/in/"}, Own: []string{"s3://b/lake/cp", "s3://b/cp"}},
		rights: &catalog.Rights{
			Databases: map[string]*catalog.Grants{"hr": {Closed: true}},
			Objects:   []*catalog.ObjectGrants{{Object: catalog.OnTopic("t")}},
		},
	}
	for name, want := range map[string]bool{
		"s3://b/in/*.csv": true, "s3a://b/in?secret_key=${secret:k}": true, "gs://c/in/%Y": true,
		"s3://b/lake/open/t": true, "s3://b/lakeside": true, "sftp://u@h/in": true,

		"s3://b": false, "s3://b/la*/hr": false, "s3://b/cp/j": false, "s3://b/lake/cp/j": false, "gs://c/inner": false,
		"s3://b/lake/hr/t": false, "S3A://b/lake/hr/t": false, "s3://b//lake/hr/t": false, "s3://b/lake/hr%2Ft": false,
		"s3://k:s@b/lake/hr/t": false, "s3://k@b/lake/hr/t": false, "s3://b/lake/./hr/t": false,
		"s3://b/lake/open/../hr/t": false, "s3://b/in/%2e%2e/cp": false, "s3://b/in/${env:X}": false,
		"s3://b/lake/_erasures": false, "s3://b/lake/hr#/t": false,
	} {
		for _, kind := range []spec.DatasetKind{spec.Files, spec.LakeTable} {
			if err := p.May(t.Context(), "reads", spec.Dataset{Kind: kind, Name: name}, catalog.Select); want != (err == nil) {
				t.Errorf("%s %s: %v, want allowed = %v", kind, name, err, want)
			}
		}
	}
	for list, valid := range map[string]bool{"": true, "/a, s3://b/c": true, "in": false, "/a/*": false} {
		o := Options{Settings: map[string]string{allowedFiles: list}}
		if err := o.checkAllowedFiles(); valid != (err == nil) {
			t.Errorf("%s=%s: %v", allowedFiles, list, err)
		}
	}
}

// Overriding a Kafka connection needs a grant for exactly these connectors.
func TestConnectorsThatReadTopics(t *testing.T) {
	var got []string
	for _, source := range builtin.Connectors().Sources() {
		if readsTopics(source) {
			got = append(got, source.Kind)
		}
	}
	slices.Sort(got)
	if want := []string{"flume_kafka", "kafka"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
