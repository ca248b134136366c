package broker

import (
	"crypto/rand"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/broker/journal"
)

// maxSession is the longest session time-out, as in Kafka.
const maxSession = 30 * time.Minute

func (c *call) joinGroup(req *kmsg.JoinGroupRequest, resp *kmsg.JoinGroupResponse) func() {
	resp.Generation = -1
	resp.Protocol = kmsg.StringPtr("")
	session := time.Duration(req.SessionTimeoutMillis) * time.Millisecond
	fail := func(err error) func() {
		resp.ErrorCode = code(err)
		return nil
	}
	switch {
	case req.Group == "":
		return fail(kerr.InvalidGroupID)
	case session <= 0 || session > maxSession:
		return fail(kerr.InvalidSessionTimeout)
	case len(req.Protocols) == 0 || req.ProtocolType == "":
		return fail(kerr.InconsistentGroupProtocol)
	}
	g := c.groupOf(req.Group)
	g.mu.Lock()
	defer g.mu.Unlock()
	id, err := c.join(g, req, session)
	resp.MemberID = id
	if err != nil {
		return fail(err)
	}
	m := g.members[id]
	if m.joined == nil { // nothing changed for it: the generation goes on
		g.answerJoin(m, resp)
		return nil
	}
	joined := m.joined
	return func() {
		err := c.await(joined)
		g.mu.Lock()
		defer g.mu.Unlock()
		m := g.members[id]
		if err == nil && m == nil {
			err = kerr.UnknownMemberID
		}
		if resp.ErrorCode = code(err); err == nil {
			g.answerJoin(m, resp)
		}
	}
}

// await waits for what a group tells a member.
func (c *call) await(told <-chan error) error {
	select {
	case err := <-told:
		return err
	case <-c.gone:
	case <-c.closing:
	}
	return kerr.CoordinatorNotAvailable
}

// join makes the client a member that waits for the next generation, if there must be
// one, and returns its id.
func (c *call) join(g *group, req *kmsg.JoinGroupRequest, session time.Duration) (string, error) {
	id := req.MemberID
	var protocols []protocol
	for _, p := range req.Protocols {
		protocols = append(protocols, protocol{p.Name, p.Metadata})
	}
	if len(g.members) > 0 && (req.ProtocolType != g.ProtocolType || len(g.common(protocols, id)) == 0) {
		return id, kerr.InconsistentGroupProtocol
	}
	var returning *member // a static member under a new id
	if req.InstanceID != nil {
		if returning = g.static(*req.InstanceID); returning != nil && id != "" && id != returning.ID {
			return id, kerr.FencedInstanceID
		}
	}
	switch _, invited := g.invited[id]; {
	case id == "":
		id = c.newMemberID(req.InstanceID)
		if req.InstanceID == nil && req.Version >= 4 {
			g.invited[id] = c.clock.Monotonic() + session
			return id, kerr.MemberIDRequired
		}
	case g.members[id] == nil && !invited:
		return id, kerr.UnknownMemberID
	}
	delete(g.invited, id)
	m := g.members[id]
	if m == nil {
		m = &member{memberEntry: memberEntry{ID: id}}
	}
	before := m
	if returning != nil && returning != m {
		before = returning
		c.replace(g, returning, m)
	}
	same := slices.EqualFunc(before.Protocols, protocols, protocol.equal)
	m.Instance, m.Client, m.Host, m.Protocols, m.Session = req.InstanceID, c.client, "/"+hostOf(c.peer), protocols, session
	m.Rebalance = session
	if req.Version >= 1 {
		m.Rebalance = time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond
	}
	m.expires = c.clock.Monotonic() + session
	known := g.members[id] != nil
	g.members[id], g.ProtocolType = m, req.ProtocolType
	if known && same && (g.phase == groupAssigning || g.phase == groupStable && (g.Leader != id || returning != nil && req.MemberID == "")) {
		return id, nil
	}
	tell(&m.joined, kerr.RebalanceInProgress) // an older request of the same member
	m.joined = make(chan error, 1)
	if g.phase == groupJoining {
		g.advance()
	} else {
		g.rebalance()
	}
	return id, nil
}

// replace gives the place of a static member to its next life.
func (c *call) replace(g *group, old, next *member) {
	tell(&old.joined, kerr.FencedInstanceID)
	tell(&old.synced, kerr.FencedInstanceID)
	delete(g.members, old.ID)
	next.Assignment = old.Assignment
	if g.Leader == old.ID {
		g.Leader = next.ID
	}
	g.members[next.ID] = next
}

func hostOf(peer string) string { return peer[:strings.LastIndexByte(peer, ':')] }

func (c *call) newMemberID(instance *string) string {
	unique := make([]byte, 16)
	_, _ = rand.Read(unique) // never fails
	name := c.client
	if instance != nil {
		name = *instance
	}
	return name + "-" + hex.EncodeToString(unique)
}

// answerJoin tells a member about its generation, and the leader about all members.
func (g *group) answerJoin(m *member, resp *kmsg.JoinGroupResponse) {
	resp.Generation, resp.LeaderID, resp.MemberID = g.Generation, g.Leader, m.ID
	resp.ProtocolType, resp.Protocol = &g.ProtocolType, &g.Protocol
	if m.ID != g.Leader {
		return
	}
	resp.SkipAssignment = g.phase == groupStable // a leader that came back has nothing to divide
	for _, o := range g.sorted() {
		r := kmsg.NewJoinGroupResponseMember()
		r.MemberID, r.InstanceID, r.ProtocolMetadata = o.ID, o.Instance, o.metadata(g.Protocol)
		resp.Members = append(resp.Members, r)
	}
}

func (g *group) sorted() []*member {
	return slices.SortedFunc(maps.Values(g.members), func(x, y *member) int { return strings.Compare(x.ID, y.ID) })
}

func (c *call) syncGroup(req *kmsg.SyncGroupRequest, resp *kmsg.SyncGroupResponse) func() {
	resp.MemberAssignment = []byte{}
	g := c.groupOf(req.Group)
	g.mu.Lock()
	defer g.mu.Unlock()
	m, err := g.check(req.MemberID, req.InstanceID, req.Generation)
	if err == nil && g.phase == groupJoining {
		err = kerr.RebalanceInProgress
	}
	if err == nil && req.Version >= 5 && (req.ProtocolType == nil || *req.ProtocolType != g.ProtocolType || req.Protocol == nil || *req.Protocol != g.Protocol) {
		err = kerr.InconsistentGroupProtocol
	}
	if err != nil {
		resp.ErrorCode = code(err)
		return nil
	}
	m.expires = c.clock.Monotonic() + m.Session
	answer := func() {
		resp.ProtocolType, resp.Protocol = &g.ProtocolType, &g.Protocol
		resp.MemberAssignment = append(resp.MemberAssignment, m.Assignment...)
	}
	if g.phase == groupStable {
		answer()
		return nil
	}
	tell(&m.synced, kerr.RebalanceInProgress)
	m.synced = make(chan error, 1)
	synced := m.synced
	if m.ID == g.Leader {
		g.assign(req.GroupAssignment)
	}
	return func() {
		err := c.await(synced)
		g.mu.Lock()
		defer g.mu.Unlock()
		if resp.ErrorCode = code(err); err == nil {
			answer()
		}
	}
}

// assign ends a rebalance with what the leader decided.
func (g *group) assign(parts []kmsg.SyncGroupRequestGroupAssignment) {
	for _, a := range parts {
		if m := g.members[a.MemberID]; m != nil {
			m.Assignment = a.MemberAssignment
		}
	}
	g.phase = groupStable
	g.log(g.keep())
	for _, m := range g.members {
		tell(&m.synced, nil)
	}
}

func (c *call) heartbeat(req *kmsg.HeartbeatRequest, resp *kmsg.HeartbeatResponse) {
	g := c.groupOf(req.Group)
	g.mu.Lock()
	defer g.mu.Unlock()
	m, err := g.check(req.MemberID, req.InstanceID, req.Generation)
	if err == nil {
		m.expires = c.clock.Monotonic() + m.Session
		if g.phase == groupJoining {
			err = kerr.RebalanceInProgress
		}
	}
	resp.ErrorCode = code(err)
}

func (c *call) leaveGroup(req *kmsg.LeaveGroupRequest, resp *kmsg.LeaveGroupResponse) {
	leaving := req.Members
	if req.Version < 3 {
		m := kmsg.NewLeaveGroupRequestMember()
		m.MemberID = req.MemberID
		leaving = append(leaving, m)
	}
	g := c.groupOf(req.Group)
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range leaving {
		r := kmsg.NewLeaveGroupResponseMember()
		r.MemberID, r.InstanceID = l.MemberID, l.InstanceID
		id := l.MemberID
		if l.InstanceID != nil && id == "" {
			if m := g.static(*l.InstanceID); m != nil {
				id = m.ID
			}
		}
		_, invited := g.invited[id]
		delete(g.invited, id)
		if _, err := g.check(id, l.InstanceID, -1); err == nil {
			g.remove(id)
		} else if !invited {
			r.ErrorCode = code(err)
		}
		if req.Version < 3 {
			resp.ErrorCode = r.ErrorCode
			return
		}
		resp.Members = append(resp.Members, r)
	}
}

func (c *call) listGroups(req *kmsg.ListGroupsRequest, resp *kmsg.ListGroupsResponse) {
	for _, g := range c.allGroups() {
		g.mu.Lock()
		r := kmsg.NewListGroupsResponseGroup()
		r.Group, r.ProtocolType, r.GroupState, r.GroupType = g.name, g.ProtocolType, g.phase, "classic"
		exists := g.exists()
		g.mu.Unlock()
		if exists && (len(req.StatesFilter) == 0 || slices.Contains(req.StatesFilter, r.GroupState)) &&
			(len(req.TypesFilter) == 0 || slices.ContainsFunc(req.TypesFilter, func(t string) bool { return strings.EqualFold(t, "classic") })) {
			resp.Groups = append(resp.Groups, r)
		}
	}
}

// exists tells a group from a name that somebody asked about.
func (g *group) exists() bool { return g.Generation > 0 || len(g.offsets) > 0 || len(g.members) > 0 }

func (c *call) describeGroups(req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse) {
	for _, name := range req.Groups {
		r := kmsg.NewDescribeGroupsResponseGroup()
		r.Group, r.State = name, "Dead"
		g := c.findGroup(name)
		if g != nil {
			g.mu.Lock()
			if g.exists() {
				r.State, r.ProtocolType, r.Protocol = g.phase, g.ProtocolType, g.Protocol
			}
			for _, m := range g.sorted() {
				dm := kmsg.NewDescribeGroupsResponseGroupMember()
				dm.MemberID, dm.InstanceID, dm.ClientID, dm.ClientHost = m.ID, m.Instance, m.Client, m.Host
				dm.ProtocolMetadata, dm.MemberAssignment = m.metadata(g.Protocol), m.Assignment
				r.Members = append(r.Members, dm)
			}
			g.mu.Unlock()
		}
		if r.State == "Dead" && req.Version >= 6 {
			r.ErrorCode = kerr.GroupIDNotFound.Code
		}
		resp.Groups = append(resp.Groups, r)
	}
}

func (c *call) deleteGroups(req *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse) {
	for _, name := range req.Groups {
		r := kmsg.NewDeleteGroupsResponseGroup()
		r.Group, r.ErrorCode = name, code(c.deleteGroup(name))
		resp.Groups = append(resp.Groups, r)
	}
}

func (c *call) deleteGroup(name string) error {
	g := c.findGroup(name)
	if g == nil {
		return kerr.GroupIDNotFound
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case !g.exists():
		return kerr.GroupIDNotFound
	case len(g.members) > 0:
		return kerr.NonEmptyGroup
	}
	changes := []journal.Change{journal.Delete(groupKey + name)}
	for p := range g.offsets {
		changes = append(changes, journal.Delete(offsetKey(name, p)))
	}
	if err := c.journal.Write(changes...); err != nil {
		return err
	}
	clear(g.offsets)
	g.groupEntry = groupEntry{}
	return c.journal.Sync()
}
