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

// Machines are several state machines behind one Log, so that jobs, the catalog and
// schedules are decided in one order and survive one leader's death alike.
//
// Each has a name. The machine called "" is the first that there was: its entries and
// snapshot are as they were when it was alone. An entry of another begins with a zero
// byte, which no JSON does, and names its machine (docs/internals/format/raft.md).
//
// Machines are added before the Log is opened; Apply, Snapshot and Restore are then
// called one at a time.
type Machines struct {
	byName  map[string]Applier
	failure atomic.Pointer[error] // by an entry that this weir cannot apply; nothing after it was applied
}

// NewMachines returns Machines with first under the name "".
func NewMachines(first Applier) *Machines { return &Machines{byName: map[string]Applier{"": first}} }

// Add adds a machine. Its name is stored in every entry: it never changes.
func (m *Machines) Add(name string, a Applier) {
	if m.byName[name] != nil || len(name) > 255 {
		panic(fmt.Sprintf("cluster: machine %q is there already, or its name is too long", name))
	}
	m.byName[name] = a
}

// Entry returns the entry of the Log that applies entry to the named machine.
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

// An UnknownMachineError tells that the log was written by a newer weir.
type UnknownMachineError struct{ Machine string }

// Error names the machine and the cure.
func (e *UnknownMachineError) Error() string {
	return fmt.Sprintf("cluster: the log has entries for %q, which this weir does not know: use the newer weir that wrote them", e.Machine)
}

// Apply implements Applier. What cannot be applied, to which a machine answers with an error,
// stops them all for good: going on without it would make this replica differ from the others.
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

// Snapshot implements Applier: the bytes of the first machine, and behind them, if
// another has any, those of all others by name. Equal states give equal bytes.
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

// Restore implements Applier. A machine that the snapshot does not name gets nil. After an
// error nothing is applied until another snapshot is restored.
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

// splitSnapshot splits a snapshot by machine.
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
