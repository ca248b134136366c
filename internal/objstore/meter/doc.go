// Package meter makes a store behave like a billed, distant one, for tests and benchmarks. A Meter records every
// request and delays it. Under testing/synctest, the elapsed time divided by the latency is the exact number of
// sequential round trips.
//
//	m := meter.New(30 * time.Millisecond)
//	checkpoints := m.Store(objstore.NewMem(nil))
//	table := meter.Table(m, deltalake.NewMemoryStore(nil))
//	...
//	if log := m.Take(); log.Count(meter.Put, meter.List) > 8 {
//		t.Errorf("too many requests:\n%v", log)
//	}
//
// Other processes use a Meter through Handler, in front of a Server or a Proxy.
//
// Concurrency: a Meter and its stores are safe for concurrent use. Concurrent requests wait concurrently.
//
// Durability: that of the wrapped store. The log is in memory.
package meter
