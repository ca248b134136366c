package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// This file lets task managers pass an established connection on to their worker processes, and keep it encrypted. A
// TLS session cannot move to another process, and workers must not get the cluster's keys, because they run users'
// code.
//
//   - Both task managers call DetachTLS. It abandons their TLS session without closing the socket, and derives a shared
//     key from that session (RFC 8446, section 7.5). This key is called the seal.
//   - The socket and the seal are passed to the process that is to use the connection.
//   - Both ends call ResumeTLS, which starts a new TLS session on the socket. Each proves that it has the seal.
//
// The invariant is that a seal authenticates only the two ends of this one connection, and gives no other access to the
// cluster.

// SealSize is the length of a seal in bytes.
const SealSize = ed25519.SeedSize

// DetachTLS returns the socket under a connection of a Port, and the seal for ResumeTLS. The seal is nil if the
// connection is not encrypted. Both ends call it after they have read all messages, and do not use c afterwards.
// dialled says whether this end opened the connection.
func DetachTLS(c net.Conn, dialled bool) (socket net.Conn, seal []byte, err error) {
	session, ok := c.(*tls.Conn)
	if !ok {
		return c, nil, nil
	}
	// A TLS session reads ahead, so the old session could swallow the first bytes of the new one, which the dialling
	// end sends. That end therefore waits for one last byte, by which the other end says that it has stopped reading.
	if err := c.SetDeadline(clock.Wall().Now().Add(handshakeTimeout)); err != nil {
		return nil, nil, err
	}
	syncByte := []byte{0}
	if dialled {
		_, err = io.ReadFull(c, syncByte)
	} else {
		_, err = c.Write(syncByte)
	}
	if err != nil {
		return nil, nil, err
	}
	state := session.ConnectionState()
	seal, err = state.ExportKeyingMaterial("EXPORTER-weir-seal", nil, SealSize)
	return session.NetConn(), seal, errors.Join(err, c.SetDeadline(time.Time{}))
}

// ResumeTLS starts a new TLS session on a socket from DetachTLS, which succeeds only if the other end has the same
// seal. Without a seal, it returns the socket unchanged.
func ResumeTLS(socket net.Conn, seal []byte, dialled bool) (net.Conn, error) {
	if len(seal) == 0 {
		return socket, nil
	}
	if len(seal) != SealSize {
		return nil, fmt.Errorf("cluster: a seal of %d bytes", len(seal))
	}
	// crypto/tls has no pre-shared keys. Instead, both ends derive the same key pair from the seal, present a
	// self-signed certificate for it, and require the other end to have the same public key.
	key := ed25519.NewKeyFromSeed(seal)
	public := key.Public().(ed25519.PublicKey)
	blank := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert, err := x509.CreateCertificate(rand.Reader, blank, blank, public, key)
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}},
		ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if !public.Equal(s.PeerCertificates[0].PublicKey) {
				return errors.New("the other end is not the process that the connection was made for")
			}
			return nil
		},
	}
	if dialled {
		return tls.Client(socket, config), nil
	}
	return tls.Server(socket, config), nil
}
