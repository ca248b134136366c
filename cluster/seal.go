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

// A session of TLS cannot go to another process, and the cluster's keys are not for processes that run users' code. So
// two members who hand a connection on end their session without a word, and those who get the socket begin one of
// their own. They know each other by a seal: a key drawn from the first session (RFC 8446, 7.5), good for nothing else.

// SealSize is the length of a seal.
const SealSize = ed25519.SeedSize

// Unseal returns the socket under a connection of a Port, and the seal for Reseal; none if it is not encrypted. Both ends
// call it when all that they had to say is read, and use c no more.
func Unseal(c net.Conn, dialled bool) (socket net.Conn, seal []byte, err error) {
	session, ok := c.(*tls.Conn)
	if !ok {
		return c, nil, nil
	}
	// A session reads ahead. The next begins with a word of who dialled, which waits until this one is read no more.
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

// Reseal encrypts a socket of Unseal anew, for whoever has the same seal. Without a seal it stays as it is.
func Reseal(socket net.Conn, seal []byte, dialled bool) (net.Conn, error) {
	if len(seal) == 0 {
		return socket, nil
	}
	if len(seal) != SealSize {
		return nil, fmt.Errorf("cluster: a seal of %d bytes", len(seal))
	}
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
