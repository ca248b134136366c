package checkpoint

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// This file defines the manifest of a checkpoint, and where a checkpoint's objects are stored. The manifest is the
// counterpart of Flink's _metadata file: it has the job's plan and one part (snapshot) for each subtask. An epoch is
// the id of a checkpoint, and a pipeline is the succession of jobs that run under one name.
//
//	pipelines/PIPELINE/epochs/EPOCH/   EPOCH has 20 digits, so that keys sort by epoch
//	    WORKER-ATTEMPT.data            the new state files of one worker, concatenated
//	    manifest.json
//	    complete                       marker: the checkpoint is recorded as complete
//	    finished                       marker: the sinks have committed all its output
//
// Invariants:
//   - A manifest is written once and never changed. The SHA-256 of its bytes identifies it.
//   - A manifest lists every file that a restore needs, including files in the folders of earlier epochs.
//   - Later versions must be able to read it, so the JSON names and the keys never change.
//
// Format: docs/internals/format/manifest.md.

// ManifestVersion is the version of the format that is written. Readers refuse newer ones.
const ManifestVersion = 1

// A Manifest lists everything that one checkpoint consists of. It is stored at ManifestKey.
type Manifest struct {
	Version    int                  `json:"version"`
	Pipeline   dataflow.Pipeline    `json:"pipeline"`
	Job        dataflow.JobID       `json:"job"`
	Attempt    dataflow.Attempt     `json:"attempt"`
	Term       dataflow.Term        `json:"term"`
	Epoch      dataflow.Epoch       `json:"epoch"`
	Kind       Kind                 `json:"kind"`
	TimeMicros int64                `json:"time_us"` // when the epoch was opened
	Pack       string               `json:"pack"`    // the hash of the job's code
	Plan       dataflow.Plan        `json:"plan"`
	States     []dataflow.StateInfo `json:"states,omitempty"`
	Parts      []dataflow.Part      `json:"parts"`
	// Origin is set if this checkpoint is a copy of another owner's savepoint (see Objects.Adopt).
	Origin *Origin `json:"origin,omitempty"`
}

// Origin is the checkpoint that another was copied from.
type Origin struct {
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Epoch    dataflow.Epoch    `json:"epoch"` // the epoch up to which the sinks' output matches the copied state
	Key      string            `json:"key"`
}

// Committed returns the epoch by which sinks know the output that belongs to the state of m. That is the epoch of m, or
// of its original if m is a copy. It does not say whether that output has been committed.
func (m *Manifest) Committed() dataflow.Epoch {
	if m.Origin != nil {
		return m.Origin.Epoch
	}
	return m.Epoch
}

// EpochDir returns the folder that holds the objects of an epoch.
func EpochDir(p dataflow.Pipeline, e dataflow.Epoch) string {
	return objstore.JoinKey("pipelines", string(p), "epochs", fmt.Sprintf("%020d", e))
}

// EpochsDir returns the folder of all epochs of a pipeline, with a trailing slash.
func EpochsDir(p dataflow.Pipeline) string {
	return objstore.JoinKey("pipelines", string(p), "epochs") + "/"
}

const manifestName = "manifest.json"

// ManifestKey returns the key of an epoch's manifest.
func ManifestKey(p dataflow.Pipeline, e dataflow.Epoch) string {
	return objstore.JoinKey(EpochDir(p, e), manifestName)
}

// MarkerKey returns the key of the marker which says that an epoch is complete. It is written after the Raft entry, for
// readers that restore by path and do not have the Raft log.
func MarkerKey(p dataflow.Pipeline, e dataflow.Epoch) string {
	return objstore.JoinKey(EpochDir(p, e), "complete")
}

// FinishedKey returns the key of the marker which says that all output of an epoch is committed.
func FinishedKey(p dataflow.Pipeline, e dataflow.Epoch) string {
	return objstore.JoinKey(EpochDir(p, e), "finished")
}

// DataKey returns the key of the object to which a worker uploads the new state files of an epoch.
func DataKey(p dataflow.Pipeline, e dataflow.Epoch, a dataflow.Attempt, worker string) string {
	return objstore.JoinKey(EpochDir(p, e), fmt.Sprintf("%s-%d.data", worker, a))
}

// EpochOf returns the epoch in whose folder a key lies. ok is false for keys outside the pipeline's epochs.
func EpochOf(p dataflow.Pipeline, key string) (e dataflow.Epoch, ok bool) {
	rest, ok := strings.CutPrefix(key, EpochsDir(p))
	if !ok {
		return 0, false
	}
	dir, _, ok := strings.Cut(rest, "/")
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(dir, 10, 64)
	return dataflow.Epoch(n), err == nil
}

// Encode returns the bytes of m and their hash.
func (m *Manifest) Encode() (b []byte, hash string, err error) {
	b, err = json.Marshal(m)
	if err != nil {
		return nil, "", fmt.Errorf("checkpoint: manifest of epoch %d: %w", m.Epoch, err)
	}
	return b, HashOf(b), nil
}

// HashOf returns the hex SHA-256 of manifest bytes.
func HashOf(b []byte) string {
	h := sha256.Sum256(b)
	return hex.EncodeToString(h[:])
}

// Decode reads the bytes of a manifest.
func Decode(b []byte) (*Manifest, error) {
	m := new(Manifest)
	if err := json.Unmarshal(b, m); err != nil {
		return nil, fmt.Errorf("checkpoint: manifest is damaged: %w", err)
	}
	if m.Version < 1 || m.Version > ManifestVersion {
		return nil, fmt.Errorf("checkpoint: manifest has version %d, this weir reads up to %d: use a newer weir", m.Version, ManifestVersion)
	}
	if m.Epoch == 0 || m.Pipeline == "" {
		return nil, fmt.Errorf("checkpoint: manifest names no pipeline or epoch")
	}
	return m, nil
}

// Objects returns the keys of all objects that the parts of m refer to.
func (m *Manifest) Objects() map[string]bool {
	out := map[string]bool{}
	for i := range m.Parts {
		for _, f := range m.Parts[i].Files {
			if f.Object != "" {
				out[f.Object] = true
			}
		}
	}
	return out
}

// Bytes returns the total size of the files of m, and how much of that was uploaded for this epoch.
func (m *Manifest) Bytes() (total, fresh int64) {
	for i := range m.Parts {
		for _, f := range m.Parts[i].Files {
			total += f.Length
		}
		fresh += m.Parts[i].NewBytes
	}
	return total, fresh
}

// ViewKind is the connector kind of the sink of a materialized view.
const ViewKind = "materialized_view"

// Output returns, by sink, the commit handles whose commit may publish something. A handle with spi.ProgressSeq has no
// rows, and only says how far the inputs have come. A sink with only such handles is left out, unless it commits
// progress even without rows (spi.ProgressOption).
func (m *Manifest) Output() map[dataflow.OperatorID][]dataflow.CommitHandle {
	handles := HandlesOf(m.Parts)
	prepared := func(h dataflow.CommitHandle) bool { return h.Seq != spi.ProgressSeq }
	for _, op := range m.Plan.Graph.Operators {
		commitsProgress := op.Connector != nil && op.Connector.Options[spi.ProgressOption] == "true"
		if !commitsProgress && !slices.ContainsFunc(handles[op.Name], prepared) {
			delete(handles, op.Name)
		}
	}
	return handles
}

// OnlyViewsCommit reports whether m is a periodic checkpoint in which only materialized views have prepared output. A
// view refuses state that is ahead of its table, so a restore need not know whether that output was committed.
func (m *Manifest) OnlyViewsCommit() bool {
	handles := m.Output()
	return m.Kind == Periodic && !slices.ContainsFunc(m.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		return len(handles[op.Name]) > 0 && (op.Connector == nil || op.Connector.Kind != ViewKind)
	})
}
