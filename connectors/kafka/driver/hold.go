package driver

// Hold implements spi.Holder. What was fetched of a held partition waits beside the queue
// and does not fill the buffer, or the others could not be fetched.
func (r *reader) Hold(splits []bool) {
	stop, resume := map[string][]int32{}, map[string][]int32{}
	r.mu.Lock()
	for i, hold := range splits {
		s := r.splits[i]
		if hold == s.held {
			continue
		}
		if s.held = hold; hold {
			r.park(s)
			stop[s.topic] = append(stop[s.topic], s.partition)
			continue
		}
		for _, c := range s.parked {
			r.buffered += c.bytes
		}
		r.queue, s.parked = append(r.queue, s.parked...), nil
		if !s.ended() {
			resume[s.topic] = append(resume[s.topic], s.partition)
		}
	}
	if r.buffered < r.cfg.buffer {
		r.space.Broadcast()
	}
	r.mu.Unlock()
	r.client.PauseFetchPartitions(stop)
	r.client.ResumeFetchPartitions(resume)
}

// park takes the chunks of a split out of the queue; mu is held.
func (r *reader) park(s *split) {
	if r.head.split == s {
		s.parked = append(s.parked, r.head)
		r.head = chunk{}
	}
	rest := r.queue[:0]
	for _, c := range r.queue {
		if c.split == s {
			s.parked = append(s.parked, c)
		} else {
			rest = append(rest, c)
		}
	}
	clear(r.queue[len(rest):])
	r.queue = rest
	for _, c := range s.parked {
		r.buffered -= c.bytes
	}
}
