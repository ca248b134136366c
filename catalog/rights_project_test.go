package catalog

import (
	"testing"
)

// The stored form is frozen. A grant that two projects declare lasts until both have dropped it.
func TestStoredProjectGrants(t *testing.T) {
	const grant = `{"kind":"database","database":"gold","right":"select","grantee":"ann\ttoken:1"}`
	r, err := rightsFile{path: "frozen", text: []byte(`{"by":"root",
		"databases":{"gold":{"to":{"ann\ttoken:1":["select"]},"closed":true}},
		"projects":{"a":[{"kind":"database","database":"gold"},` + grant + `],"b":[` + grant + `]},
		"at":"these grants need a newer Weir","changed":"2027-01-02T00:00:00Z"}`)}.parse()
	if err != nil {
		t.Fatal(err)
	}
	for _, project := range []string{"a", "b"} {
		r.declare(project, nil)
		err := r.May(Person{Name: "ann", ID: "token:1"}, "gold", Select)
		if (err == nil) != (project == "a") || !r.AnyClosed() {
			t.Errorf("without the grant of %s: %v, closed = %v", project, err, r.AnyClosed())
		}
	}
}
