package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
)

// This file lets several state machines, such as jobs, tokens and schedules, share one Raft log. They thereby have one
// leader and one order of decisions. Each entry is routed to its machine by name, and a snapshot combines those of all.
//
// The machine named "" is the job manager's. It once had the log to itself, so its entries and snapshots have no
// framing. They are JSON, which never begins with a zero byte:
//
//	entry of ""       PAYLOAD
//	other entry       0x00 len(NAME):byte NAME PAYLOAD
//	snapshot of ""    STATE, as long as no other machine has state
//	other snapshot    0x00 len(STATE):uvarint STATE, then for each other machine with state, sorted by name:
//	                  len(NAME):byte NAME len(STATE):uvarint STATE
//
// Invariants:
//   - An entry is never skipped. If one cannot be applied, all machines stop, because this replica would otherwise
//     diverge from the others.
//   - Equal states give equal snapshots.
//
// See also docs/internals/format/raft.md.

// Machines is an Applier that dispatches to named state machines. All of them are added before the Log is opened.
// Apply, Snapshot and Restore are then called one at a time.
type Machines struct {
	byName  map[string]Applier
	failure atomic.Pointer[error] // why an entry or a snapshot could not be applied; nothing was applied after it
}

// NewMachines returns Machines with first under the name "".
func NewMachines(first Applier) *Machines { return &Machines{byName: map[string]Applier{"": first}} }

// Add adds a machine. Its name is stored in the log, so it must never change.
func (m *Machines) Add(name string, a Applier) {
	if m.byName[name] != nil || len(name) > 255 {
		panic(fmt.Sprintf("cluster: machine %q is there already, or its name is too long", name))
	}
	m.byName[name] = a
}

// Entry frames an entry of the named machine for the Log.
func Entry(machine string, entry []byte) []byte {
	if machine == "" {
		return entry
	}
	return slices.Concat([]byte{0, byte(len(machine))}, []byte(machine), entry)
}

// Split is the inverse of Entry.
func Split(entry []byte) (machine string, rest []byte, err error) {
	if len(entry) == 0 || entry[0] != 0 {
		return "", entry, nil
	}
	if len(entry) < 2 || len(entry) < 2+int(entry[1]) {
		return "", nil, errors.New("cluster: a log entry is cut off within the name of its machine")
	}
	n := 2 + int(entry[1])
	return string(entry[2:n]), entry[n:], nil
}

// An UnknownMachineError reports a log that was written by a newer version of Weir.
type UnknownMachineError struct{ Machine string }

// Error names the machine and says what the user can do.
func (e *UnknownMachineError) Error() string {
	return fmt.Sprintf("cluster: the log has entries for %q, which this weir does not know: use the newer weir that wrote them", e.Machine)
}

// Apply implements Applier. If a machine returns an error, all machines stop, and every later call returns that error.
// A machine that merely rejects an entry must therefore return a value that is not an error.
func (m *Machines) Apply(entry []byte) any {
	if err := m.Err(); err != nil {
		return err
	}
	name, rest, err := Split(entry)
	if err == nil && m.byName[name] == nil {
		err = &UnknownMachineError{name}
	}
	var answer any
	if err == nil {
		answer = m.byName[name].Apply(rest)
		err, _ = answer.(error)
	}
	if err != nil {
		m.failure.Store(&err)
		return err
	}
	return answer
}

// Err returns why the machines stopped, if they did. It may be called from any goroutine.
func (m *Machines) Err() error {
	p := m.failure.Load()
	if p != nil {
		return *p
	}
	return nil
}

// Snapshot implements Applier. It fails if the machines have stopped: Raft would take the snapshot to include the
// entries that were not applied, and discard them.
func (m *Machines) Snapshot() ([]byte, error) {
	if err := m.Err(); err != nil {
		return nil, err
	}
	var first []byte
	var rest bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(m.byName)) {
		b, err := m.byName[name].Snapshot()
		if err != nil {
			return nil, fmt.Errorf("cluster: snapshot of %q: %w", name, err)
		}
		switch {
		case name == "":
			first = b
		case len(b) > 0:
			rest.WriteByte(byte(len(name)))
			rest.WriteString(name)
			rest.Write(binary.AppendUvarint(nil, uint64(len(b))))
			rest.Write(b)
		}
	}
	if rest.Len() == 0 {
		return first, nil
	}
	head := binary.AppendUvarint([]byte{0}, uint64(len(first)))
	return slices.Concat(head, first, rest.Bytes()), nil
}

// Restore implements Applier. A machine that is missing from the snapshot is restored from nil. After an error, nothing
// is applied until another snapshot is restored.
func (m *Machines) Restore(b []byte) error {
	err := m.restore(b)
	if err == nil {
		m.failure.Store(nil)
	} else {
		m.failure.Store(&err)
	}
	return err
}

func (m *Machines) restore(b []byte) error {
	parts, err := splitSnapshot(b)
	if err != nil {
		return err
	}
	// Check for unknown machines first, so that such a snapshot changes no state.
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		if m.byName[name] == nil {
			return &UnknownMachineError{name}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.byName)) {
		if err := m.byName[name].Restore(parts[name]); err != nil {
			return err
		}
	}
	return nil
}

// splitSnapshot returns the state of each machine in a snapshot, by name.
func splitSnapshot(b []byte) (map[string][]byte, error) {
	if len(b) == 0 || b[0] != 0 {
		return map[string][]byte{"": b}, nil
	}
	r := bytes.NewBuffer(b[1:])
	readSized := func() ([]byte, error) {
		n, err := binary.ReadUvarint(r)
		if err != nil || n > uint64(r.Len()) {
			return nil, errors.New("cluster: the snapshot is cut off")
		}
		return r.Next(int(n)), nil
	}
	first, err := readSized()
	out := map[string][]byte{"": first}
	for err == nil && r.Len() > 0 {
		n, _ := r.ReadByte()
		if int(n) > r.Len() {
			return nil, errors.New("cluster: the snapshot is cut off")
		}
		name := string(r.Next(int(n)))
		out[name], err = readSized()
	}
	return out, err
}
