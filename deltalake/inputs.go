package deltalake

import (
	"crypto/sha256"
	"encoding/hex"
	"time"
)

// inputID returns the application id of the transaction action that records an input of AppendInputs.
func inputID(name string) string {
	sum := sha256.Sum256([]byte(name))
	return "weir-input:" + hex.EncodeToString(sum[:16])
}

// HasInput reports whether AppendInputs has recorded a name.
func (s *Snapshot) HasInput(name string) bool {
	_, ok := s.TxnVersion(inputID(name))
	return ok
}

// InputTime returns when AppendInputs recorded a name, or false if the log does not say.
func (s *Snapshot) InputTime(name string) (time.Time, bool) {
	at := s.txns[inputID(name)].LastUpdated
	if at == nil {
		return time.Time{}, false
	}
	return time.UnixMilli(*at), true
}

// inputActions returns the actions that record the inputs of a commit on top of s.
func (s *Snapshot) inputActions(inputs []string, now int64) (actions []action, err error) {
	for _, name := range inputs {
		if s.HasInput(name) {
			return nil, &ConflictError{ConcurrentTransaction, s.version, "has the rows of " + name + " already"}
		}
		actions = append(actions, action{Txn: &Txn{AppID: inputID(name), Version: s.version + 1, LastUpdated: &now}})
	}
	return actions, nil
}
