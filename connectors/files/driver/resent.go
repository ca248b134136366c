package driver

import (
	"hash/crc32"
	"io/fs"

	filesdecl "github.com/weirstream/weir/connectors/files"
)

// A stamp is what a listing says about the content of a file.
type stamp struct {
	size int64
	mod  int64  // Unix microseconds; 0: unknown
	tag  uint32 // the CRC-32 of an object's ETag; 0: unknown
}

func stampOf(info fs.FileInfo) stamp {
	s := stamp{size: info.Size(), mod: max(info.ModTime().UnixMicro(), 0)}
	if object, ok := info.(objectInfo); ok {
		s.tag = crc32.ChecksumIEEE([]byte(object.info.ETag))
	}
	return s
}

// equal reports whether two stamps are of the same content, as far as a listing can tell.
func (s stamp) equal(old stamp) bool {
	return s.size == old.size && s.tag == old.tag && (s.tag != 0 || s.mod == old.mod)
}

// overwrites reports whether a file was written without changing its size. An earlier time does not count, because
// uploaders restore the original time at the end, and FTP lists old files without their time of day.
func (s stamp) overwrites(old stamp) bool {
	if s.size != old.size || s.size == 0 {
		return false
	}
	if old.tag != 0 {
		return s.tag != old.tag
	}
	return old.mod != 0 && s.mod > old.mod
}

// wholeNeedsVisit is needsVisit for a whole file. Its record stands for one version, so the next version gets another.
func (r *reader) wholeNeedsVisit(s *split, now stamp, replaced bool) bool {
	if !replaced && !now.overwrites(s.stamp) && (now.size == s.size || now == s.stamp) {
		return false
	}
	s.proof.changed, s.stamp = true, now
	return true
}

// reportResent counts and logs a file that is read again from its start. The caller holds mu.
func (r *reader) reportResent(s *split) {
	s.overwritten = true
	r.env.Log.Warn("files source: a file was overwritten after it was read, and is read again from its start", "path", s.path)
	r.env.Count(filesdecl.ResentFiles, 1)
}
