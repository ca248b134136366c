package web

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A trigger is what Flink's clients ask for and then poll. Here it is done when they get its id.
type trigger string

const (
	saving        trigger = "savepoint" // of a stop, too
	checkpointing trigger = "checkpoint"
	rescaling     trigger = "rescaling"
)

// id is the epoch and a checksum, in 32 digits as Flink's. So every leader knows an id for one that
// was given out, also when retention has taken the epoch, and nothing has to be kept.
func (t trigger) id(job dataflow.JobID, epoch dataflow.Epoch) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d", t, job, epoch))
	return fmt.Sprintf("%016x%x", uint64(epoch), sum[:8])
}

func (t trigger) done(job dataflow.JobID, ref checkpoint.Ref) api.Triggered {
	return api.Triggered{Savepoint: api.Savepoint{Job: job, Epoch: ref.Epoch, Location: ref.Key}, Request: t.id(job, ref.Epoch)}
}

// outcome returns the result of the request with an id.
func (t trigger) outcome(i *api.JobInfo, id string) (result api.PollResult, err error) {
	var epoch dataflow.Epoch
	if _, err := fmt.Sscanf(id, "%16x", &epoch); err != nil || id != t.id(i.ID, epoch) {
		return result, api.Errorf(api.NotFound, "%s has no %s %q: ask with the request-id that was answered", i.ID, t, id)
	}
	switch {
	case t == checkpointing:
		result.Checkpoint = &epoch
	case t == saving && epoch != 0: // a job that is drained leaves none
		at := slices.IndexFunc(i.Epochs, func(e fsm.EpochRecord) bool { return e.Epoch == epoch })
		if at < 0 {
			return result, api.Errorf(api.NotFound, "savepoint %d of %s is gone: weir info shows those that are kept", epoch, i.ID)
		}
		result.Location = i.Epochs[at].Key
	}
	return result, nil
}

// A savepointRequest is an api.SavepointRequest or an api.StopRequest as scripts for Flink send them: with booleans in
// quotes, and with Flink's other fields, which change nothing.
type savepointRequest struct {
	Drain      truth  `json:"drain"`      // of a stop
	Cancel     truth  `json:"cancel-job"` // of a savepoint
	Target     string `json:"target-directory"`
	StopTarget string `json:"targetDirectory"`
}

// savepointFields are those of Flink's requests, in lower case.
var savepointFields = []string{"drain", "cancel-job", "target-directory", "targetdirectory", "formattype", "triggerid"}

func (q *savepointRequest) read(body io.Reader) error {
	var raw json.RawMessage
	if err := json.NewDecoder(body).Decode(&raw); err != nil {
		return err
	}
	var given map[string]json.RawMessage
	if err := cmp.Or(json.Unmarshal(raw, q), json.Unmarshal(raw, &given)); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(savepointFields, strings.ToLower(name)) {
			return fmt.Errorf("the field %q is unknown", name)
		}
	}
	return nil
}

// readIfObject passes over any other body, such as scripts send only to make a POST.
func (q *savepointRequest) readIfObject(body io.Reader) error {
	b, err := io.ReadAll(body)
	if err != nil || !bytes.HasPrefix(bytes.TrimSpace(b), []byte("{")) {
		return err
	}
	return q.read(bytes.NewReader(b))
}

// A truth is a bool that may be in quotes.
type truth bool

func (t *truth) UnmarshalJSON(b []byte) error {
	return json.Unmarshal(bytes.ToLower(bytes.Trim(b, `"`)), (*bool)(t))
}
