package driver

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
)

// A message is one that came.
type message struct {
	id    uint16 // 0: nobody waits for an answer
	again bool   // it may have come before
	topic string
	value []byte
}

func sum(m message) uint32 {
	return crc32.Update(crc32.Checksum([]byte(m.topic), castagnoli), castagnoli, m.value)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// An entry is a message that the broker has not heard of.
type entry struct {
	id   uint16
	sum  uint32
	at   uint64 // its number in this process, from 0
	kept bool   // a checkpoint has it
	here bool   // it came by this connection, so that it can be acknowledged
	told int    // number of the ping behind its acknowledgement; 0: it has none
}

// A window has the messages that came and were not acknowledged, in order. When a session goes on the broker sends
// again, in that order, those of which it has heard nothing: the last of the window, and behind them what never came.
// What was acknowledged stays until the broker has answered a ping behind that: a connection that ends takes with it what
// was sent last.
type window struct {
	mu   sync.Mutex
	all  []entry
	next int    // of all that may come again; len(all) when no more do
	came uint64 // messages that were given out numbers
	to   uint64 // up to which they were read

	asked, answered int // pings of the connection
}

// restore fills the window from a checkpoint.
func (w *window) restore(unheard []byte) {
	for ; len(unheard) >= 6; unheard = unheard[6:] {
		w.all = append(w.all, entry{id: binary.BigEndian.Uint16(unheard), sum: binary.BigEndian.Uint32(unheard[2:]), kept: true})
	}
}

// forget empties the window: the broker has nothing of it.
func (w *window) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = nil
}

// resume begins with a new connection.
func (w *window) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.all {
		w.all[i].here, w.all[i].told = false, 0
	}
	w.next, w.asked, w.answered = 0, 0, 0
}

// repeated tells whether a message had come before, and takes it into the window otherwise.
func (w *window) repeated(m message) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := sum(m)
	if m.id != 0 && m.again {
		for i := w.next; i < len(w.all); i++ {
			if e := &w.all[i]; e.id == m.id && e.sum == s {
				e.here = true
				w.all = append(w.all[:w.next], w.all[i:]...) // the broker has heard of those between
				w.next++
				return true
			}
		}
	}
	if m.id != 0 {
		w.all = append(w.all[:w.next], entry{id: m.id, sum: s, at: w.came, here: true})
		w.next = len(w.all)
	}
	w.came++
	return false
}

// read tells that the messages before a number were handed out.
func (w *window) read(to uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.to = to
}

// state is what a checkpoint has of the window.
func (w *window) state() (unheard []byte, to uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.all {
		if e.kept || e.at < w.to {
			unheard = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(unheard, e.id), e.sum)
		}
	}
	return unheard, w.to
}

// kept tells that a checkpoint has the messages before a number.
func (w *window) kept(to uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.all {
		w.all[i].kept = w.all[i].kept || w.all[i].at < to
	}
}

// heard returns the numbers that are to be acknowledged now, before the next ping.
func (w *window) heard() (ids []uint16) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range w.all {
		e := &w.all[i]
		if !e.kept || !e.here {
			break
		}
		if e.told == 0 {
			ids, e.told = append(ids, e.id), w.asked+1
		}
	}
	w.asked++
	return ids
}

// pong takes the answer to a ping, and forgets what was acknowledged before it.
func (w *window) pong() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answered++
	for len(w.all) > 0 && w.all[0].told > 0 && w.all[0].told <= w.answered {
		w.all, w.next = w.all[1:], w.next-1
	}
}
