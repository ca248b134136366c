package access

import (
	"testing"

	"github.com/weirstream/weir/catalog"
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
		if err := CheckSettings(map[string]string{allowedFilesSetting: list}); valid != (err == nil) {
			t.Errorf("%s=%s: %v", allowedFilesSetting, list, err)
		}
	}
}

func TestStreamFolderIsOpenOnlyToItsOwner(t *testing.T) {
	lake, anna := t.TempDir(), catalog.Person{Name: "anna", ID: "token:1"}
	p, err := LakeAccess{Lake: lake, Person: anna}.Permit(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	own, namesake := catalog.StreamFolder(anna, "a"), catalog.StreamFolder(catalog.Person{Name: "anna", ID: "token:2"}, "a")
	for path, want := range map[string]bool{own + "/t": true, namesake + "/t": false, own + "/../../t": false} {
		err := p.May(t.Context(), "it writes", spec.Dataset{Kind: spec.LakeTable, Name: lake + "/" + path}, catalog.Modify)
		if (err == nil) != want {
			t.Errorf("%s: got %v, want it allowed: %v", path, err, want)
		}
	}
}
