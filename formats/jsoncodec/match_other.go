//go:build !amd64

package jsoncodec

func match(members []templateMember, src []byte, i int) int { return matchPortable(members, src, i) }
