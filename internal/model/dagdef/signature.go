package dagdef

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Signed returns the bytes that the signature of a DAG covers: its whole definition with the text of its
// files. The packs of job tasks are left out, because each has a signature of its own.
func (d *DAG) Signed() ([]byte, error) {
	sent, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	var received DAG // a copy, as the job manager decodes it
	if err := json.Unmarshal(sent, &received); err != nil {
		return nil, err
	}
	received.SignedBy, received.Signature = "", nil
	for _, t := range received.Tasks {
		if t.Job != nil {
			t.Job.Pack = ""
		}
	}
	return json.Marshal(received)
}

// CheckSigner refuses a DAG that has a task with a process or a callback, unless one of the keys signed it. Without keys, any
// DAG may run. The caller has verified that SignedBy is true.
func (d *DAG) CheckSigner(keys []string) error {
	at := slices.IndexFunc(d.Tasks, func(t Task) bool { return t.Process != nil })
	code := "callback"
	if at >= 0 {
		code = "task " + d.Tasks[at].Name
	}
	switch {
	case len(keys) == 0 || at < 0 && d.Callbacks == Callbacks{} || slices.Contains(keys, d.SignedBy):
		return nil
	case d.SignedBy == "":
		return fmt.Errorf("DAG %s is not signed, its %s runs code, and this cluster runs signed code only: submit it with weir dag submit --sign KEY, using a key that the job managers have in --signers", d.Name, code)
	}
	return fmt.Errorf("DAG %s is signed by %s, which this cluster does not trust: sign it with another key, or add that one to --signers of the job managers", d.Name, d.SignedBy)
}
