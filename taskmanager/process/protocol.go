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

// Arg is the first argument by which the process of a job is told to be a worker. It
// then reads control messages, a JSON object a line, from file descriptor 3 and
// writes its own to 4; the first line is a Config, and a budgetLine may stand between
// messages. The end of its input ends it.
const Arg = "weir-worker"

// Version is that of what host and worker say to each other. A worker may be an older
// weir, which runs what was built for it, or a newer one's static pack. To an older one a
// host speaks as that version did; a newer one it refuses. Version 0 did not say its
// number, and is spoken to like 1. Since version 2 a worker can be prepared.
const Version = 2

// A versionLine is the first that a worker writes, where its host gave a version too.
type versionLine struct {
	Protocol int `json:"protocol"`
	// Profiles says that it knows control.TakeProfiles. That is not a new Version, which older hosts would refuse.
	Profiles bool `json:"profiles,omitempty"`
}

// versionOf returns the versionLine that a line is, a zero one if it is none, with an error if this
// host does not speak that version.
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
	Dir         string            `json:"dir"`              // for local state, its own alone
	Former      []string          `json:"former,omitempty"` // such folders of workers before it, whose files it may link
	Checkpoints string            `json:"checkpoints"`
	Settings    map[string]string `json:"settings"`
	StateBudget int64             `json:"state_budget"`     // of all workers: a budgetLine follows with its share
	Memory      int64             `json:"memory,omitempty"` // bytes beyond which it is killed; 0: never
	Beat        bool              `json:"beat,omitempty"`   // it is to say beatLine now and then
	Protocol    int               `json:"protocol"`         // Version of the host
	Node        string            `json:"node,omitempty"`
	Rows        bool              `json:"rows,omitempty"`   // file descriptor 5 is a socket for those of other nodes
	Direct      bool              `json:"direct,omitempty"` // and by it the host hands over connections to workers of other nodes
	Sealed      bool              `json:"sealed,omitempty"` // in place of Direct where those are encrypted: an older worker would not
	Lease       int               `json:"lease,omitempty"`  // file descriptor of its lease; 0: it has none
}

// A budgetLine tells a worker its share from now on.
type budgetLine struct {
	StateBudget int64 `json:"state_budget"`
}

// budgetOf returns what a line says of the budget; ok is false if it is a message.
func budgetOf(line []byte) (budget int64, ok bool) {
	var b struct {
		StateBudget *int64 `json:"state_budget"`
	}
	if control.Is(line) || json.Unmarshal(line, &b) != nil || b.StateBudget == nil {
		return 0, false
	}
	return *b.StateBudget, true
}

// A lineWriter is a control.Link that writes a JSON object a line. What cannot be
// written is lost: the other side is gone then.
type lineWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *lineWriter) Send(m control.Message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = writeMessage(w.to, m) // a lost message is the protocol's to repeat
}

func writeMessage(to io.Writer, m control.Message) error {
	b, err := control.Encode(m)
	if err != nil {
		panic(err) // a message of ours without an encoding
	}
	_, err = to.Write(append(b, '\n'))
	return err
}

// readLines calls f with each line of r until its end or f's error.
func readLines(r *bufio.Reader, f func(line []byte) error) error {
	for {
		line, err := r.ReadBytes('\n')
		if err == io.EOF || errors.Is(err, os.ErrClosed) {
			return nil // half a message is lost, as the rest is
		}
		if err != nil {
			return err
		}
		if err := f(line); err != nil {
			return err
		}
	}
}
