package process

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/weirstream/weir/internal/control"
)

// This file defines the protocol between a task manager (the host) and a worker process. Both write one JSON object per
// line to a pipe, which leaves standard output and standard error to the job's code:
//
//	descriptor 3, host to worker   a Config, then control messages and budgetLines
//	descriptor 4, worker to host   a versionLine, then control messages and heartbeats
//
// A worker exits when its input ends, so it also ends when its host dies.
//
// Host and worker may be different versions of Weir, because a job keeps running in the version that it was built for.
// A host runs the workers of the previous release, and refuses newer ones. The JSON names here must never change,
// and new fields must be optional.

// Arg is the argument that tells a job's program to run as a worker.
const Arg = "weir-worker"

// Version is the protocol version of this build.
const Version = 2

// A versionLine is the first line that a worker writes, if the host's Config has a version.
type versionLine struct {
	Protocol int `json:"protocol"`
	// Profiles says that the worker supports control.TakeProfiles. A host of the previous release asks for it.
	Profiles bool `json:"profiles,omitempty"`
}

// versionOf parses a versionLine, and returns the zero value for any other line. The error is for a version that this
// host does not support.
func versionOf(line []byte) (v versionLine, err error) {
	if control.Is(line) || json.Unmarshal(line, &v) != nil {
		return versionLine{}, nil
	}
	if v.Protocol > Version {
		err = fmt.Errorf("its job was built with a newer weir (worker protocol %d, this weir speaks %d): upgrade this weir, or build the job with it", v.Protocol, Version)
	}
	return v, err
}

// A Config is what a worker must know before its first message.
type Config struct {
	Dir         string            `json:"dir"`              // the worker's own folder for local state
	Former      []string          `json:"former,omitempty"` // folders of the job's earlier workers, to link files from
	Checkpoints string            `json:"checkpoints"`
	Settings    map[string]string `json:"settings"`
	StateBudget int64             `json:"state_budget"`     // of all workers; a budgetLine follows with its share
	Memory      int64             `json:"memory,omitempty"` // bytes above which it is killed; 0: no limit
	Beat        bool              `json:"beat,omitempty"`   // it must send heartbeats
	Protocol    int               `json:"protocol"`         // Version of the host
	Node        string            `json:"node,omitempty"`
	Rows        bool              `json:"rows,omitempty"`   // descriptor 5 is a socket for the rows of other nodes
	Direct      bool              `json:"direct,omitempty"` // the host passes direct connections on that socket
	Sealed      bool              `json:"sealed,omitempty"` // like Direct, with TLS
	Lease       int               `json:"lease,omitempty"`  // the descriptor of the lease; 0: none
}

// A budgetLine gives a worker its new share of the memory for keyed state, in bytes.
type budgetLine struct {
	StateBudget int64 `json:"state_budget"`
}

// budgetOf parses a budgetLine. ok is false for any other line.
func budgetOf(line []byte) (budget int64, ok bool) {
	var b struct {
		StateBudget *int64 `json:"state_budget"`
	}
	if control.Is(line) || json.Unmarshal(line, &b) != nil || b.StateBudget == nil {
		return 0, false
	}
	return *b.StateBudget, true
}

// A lineWriter is the worker's control.Link to its host. It drops what cannot be written, since the host is then gone.
type lineWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lineWriter) Send(m control.Message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = writeMessage(w.to, m) // the control protocol tolerates lost messages
}

func writeMessage(to io.Writer, m control.Message) error {
	b, err := control.Encode(m)
	if err != nil {
		panic(err) // every control message can be encoded, so this is a bug
	}
	_, err = to.Write(append(b, '\n'))
	return err
}

// readLines calls f with each line of r until its end or f's error.
func readLines(r *bufio.Reader, f func(line []byte) error) error {
	for {
		line, err := r.ReadBytes('\n')
		if err == io.EOF || errors.Is(err, os.ErrClosed) {
			return nil // an incomplete last line is dropped
		}
		if err != nil {
			return err
		}
		if err := f(line); err != nil {
			return err
		}
	}
}
