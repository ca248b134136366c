package hdfs

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"reflect"
	"sync"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/clock"
)

// A NameNode assigns blocks to a lost DataNode until it declares it dead, so repeating an upload is not enough. The
// library cannot exclude a DataNode, and its DatanodeRecovery never tells the NameNode of the new pipeline. This file
// therefore removes lost DataNodes from a new block's pipeline by reflection. The NameNode adds the missing replicas.

// avoidFor is a little more than a NameNode takes by default to declare a DataNode dead.
const avoidFor = 11 * time.Minute

// lostNodes has the DataNodes that did not answer after a failed upload. It is safe for concurrent use.
type lostNodes struct {
	mu    sync.Mutex
	since map[string]time.Duration // by address
}

func (l *lostNodes) current() map[string]time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := clock.Wall().Monotonic()
	maps.DeleteFunc(l.since, func(_ string, since time.Duration) bool { return now-since > avoidFor })
	return maps.Clone(l.since)
}

// probe notes whether a DataNode is lost. A live one closes a connection that ends without a request, while a frozen
// one only accepts it.
func (l *lostNodes) probe(address string) {
	conn, err := net.DialTimeout("tcp", address, dialTimeout)
	if err == nil {
		defer conn.Close()
		err = errors.Join(conn.SetDeadline(clock.Wall().Now().Add(dialTimeout)), conn.(*net.TCPConn).CloseWrite())
	}
	if err == nil {
		_, err = io.Copy(io.Discard, conn)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		delete(l.since, address)
		return
	}
	if l.since == nil {
		l.since = map[string]time.Duration{}
	}
	l.since[address] = clock.Wall().Monotonic()
}

type datanodeID interface {
	GetIpAddr() string
	GetHostName() string
	GetXferPort() uint32
}

// pipeline returns the library's settable list of the current block's DataNodes, and their addresses.
func (w *writer) pipeline() (nodes reflect.Value, addresses []string) {
	field := reflect.ValueOf(w.file).Elem().FieldByName("blockWriter")
	if field.IsNil() {
		return nodes, nil
	}
	block := reflect.NewAt(field.Type().Elem(), field.UnsafePointer()).Elem().FieldByName("Block")
	nodes = block.Elem().FieldByName("Locs")
	for i := range nodes.Len() {
		id := nodes.Index(i).Elem().FieldByName("Id").Interface().(datanodeID)
		host := id.GetIpAddr()
		if w.c.client.UseDatanodeHostname {
			host = id.GetHostName()
		}
		addresses = append(addresses, net.JoinHostPort(host, fmt.Sprint(id.GetXferPort())))
	}
	return nodes, addresses
}

// findLostNodes probes the DataNodes of the block that failed.
func (w *writer) findLostNodes() {
	_, addresses := w.pipeline()
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() { w.lost.probe(address) })
	}
	wg.Wait()
}

// avoidLostNodes starts the next block without the lost DataNodes, if there are any. Half of its DataNodes must remain.
func (w *writer) avoidLostNodes() error {
	lost := w.lost.current()
	if len(lost) == 0 {
		return nil
	}
	// The library allocates a block without connecting to it only in a file that was just opened.
	if _, previous := w.pipeline(); previous != nil {
		if err := w.complete(); err != nil {
			return err
		}
		file, err := w.c.Append(w.name)
		if err != nil {
			return w.c.classify(err)
		}
		w.file = file
	}
	return w.timed(func() error {
		if _, err := w.file.Write(nil); err != nil {
			return err
		}
		nodes, addresses := w.pipeline()
		live := reflect.Zero(nodes.Type())
		for i, address := range addresses {
			if _, gone := lost[address]; !gone {
				live = reflect.Append(live, nodes.Index(i))
			}
		}
		if 2*live.Len() < nodes.Len() {
			return fmt.Errorf("%w: only %d of the DataNodes %v answer", hdfs.ErrWritePipelineFailed, live.Len(), addresses)
		}
		nodes.Set(live)
		return nil
	})
}
