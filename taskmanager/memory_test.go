package taskmanager

import "testing"

// A new process removes what the former one has spilled, and keeps its state.
func TestLeftoverSpillIsRemoved(t *testing.T) {
	o := testOptions(new(sent))
	o.Former = []string{"/former"}
	stays := map[string]bool{"/former/.spill/table-1": false, "/former/job/1": true}
	for dir := range stays {
		if err := o.FS.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	m, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	for dir, want := range stays {
		if _, err := o.FS.Stat(dir); (err == nil) != want {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
