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

// ManifestVersion is the format written; readers refuse newer ones.
const ManifestVersion = 1

// A Manifest names everything that one epoch consists of. It is immutable and
// lies at ManifestKey.
type Manifest struct {
	Version    int                  `json:"version"`
	Pipeline   dataflow.Pipeline    `json:"pipeline"`
	Job        dataflow.JobID       `json:"job"`
	Attempt    dataflow.Attempt     `json:"attempt"`
	Term       dataflow.Term        `json:"term"`
	Epoch      dataflow.Epoch       `json:"epoch"`
	Kind       Kind                 `json:"kind"`
	TimeMicros int64                `json:"time_us"` // when the epoch was opened
	Pack       string               `json:"pack"`    // hash of the job's pack
	Plan       dataflow.Plan        `json:"plan"`
	States     []dataflow.StateInfo `json:"states,omitempty"`
	Parts      []dataflow.Part      `json:"parts"`
	// Origin is what an adopted one was copied from.
	Origin *Origin `json:"origin,omitempty"`
}

// Origin is the checkpoint that another was copied from.
type Origin struct {
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Epoch    dataflow.Epoch    `json:"epoch"` // what the output of sinks stands at
	Key      string            `json:"key"`
}

// Committed returns the epoch whose output the state of m goes with: its own, unless
// it was copied.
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

// EpochsDir returns the folder of all epochs of a pipeline, with a slash.
func EpochsDir(p dataflow.Pipeline) string {
	return objstore.JoinKey("pipelines", string(p), "epochs") + "/"
}

const manifestName = "manifest.json"

// ManifestKey and MarkerKey return where an epoch's manifest and its marker lie.
func ManifestKey(p dataflow.Pipeline, e dataflow.Epoch) string {
	return objstore.JoinKey(EpochDir(p, e), manifestName)
}

// MarkerKey returns where an epoch's marker lies; it is written after the Raft
// entry, and restore by path demands it.
func MarkerKey(p dataflow.Pipeline, e dataflow.Epoch) string {
	return objstore.JoinKey(EpochDir(p, e), "complete")
}

// FinishedKey returns where it is told that all output of an epoch is committed.
func FinishedKey(p dataflow.Pipeline, e dataflow.Epoch) string {
	return objstore.JoinKey(EpochDir(p, e), "finished")
}

// DataKey returns where a worker puts the rows of all its parts of an epoch.
func DataKey(p dataflow.Pipeline, e dataflow.Epoch, a dataflow.Attempt, worker string) string {
	return objstore.JoinKey(EpochDir(p, e), fmt.Sprintf("%s-%d.data", worker, a))
}

// EpochOf returns the epoch under whose folder the object lies; ok is false for
// keys outside the pipeline's epochs.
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

// Objects returns the keys of all objects that parts of m name.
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

// Bytes returns the bytes that m's files hold and how many of them were new.
func (m *Manifest) Bytes() (total, fresh int64) {
	for i := range m.Parts {
		for _, f := range m.Parts[i].Files {
			total += f.Length
		}
		fresh += m.Parts[i].NewBytes
	}
	return total, fresh
}

// ViewKind is the kind of the sink of a materialized view.
const ViewKind = "materialized_view"

// Output returns the commit handles of the sinks whose commit may publish something. That is not so for a sink that
// only gets progress to record along with its rows, and has none.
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

// OnlyViewsCommit reports whether m is a periodic checkpoint whose prepared output is all that of materialized views.
// A view refuses state that is ahead of its table, so a restore need not know whether that output was committed.
func (m *Manifest) OnlyViewsCommit() bool {
	handles := m.Output()
	return m.Kind == Periodic && !slices.ContainsFunc(m.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		return len(handles[op.Name]) > 0 && (op.Connector == nil || op.Connector.Kind != ViewKind)
	})
}
