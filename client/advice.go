package client

import (
	"errors"

	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
)

// advice is what the end of an attempt or of a connection means for the next.
type advice uint8

const (
	goOn     advice = iota
	slowDown        // the server is busy
	giveUp          // the same login will be refused again, and may get the address banned
)

func adviceOf(err error) advice {
	r, ok := errors.AsType[*RefusedError](err)
	if !ok {
		return goOn
	}
	switch r.Code {
	case packet.ServerUnavailable, packet.ServerBusy, packet.MessageRateTooHigh, packet.QuotaExceeded, packet.ConnectionRateExceeded,
		packet.SessionTakenOver: // two devices with one Client Identifier must not chase each other
		return slowDown
	case packet.ClientIdentifierNotValid, packet.BadUserNameOrPassword, packet.NotAuthorized, packet.Banned, packet.BadAuthenticationMethod:
		if r.Packet == packet.TypeConnAck { // in a DISCONNECT it may be a token that has expired
			return giveUp
		}
	}
	return goOn
}

// passing reports whether a message that was refused with code may be accepted later.
func passing(code packet.ReasonCode) bool {
	return code == packet.QuotaExceeded || code == packet.UnspecifiedError || code == packet.PacketIdentifierInUse
}

// blamesMessage reports whether a DISCONNECT with code may be the fault of a message.
func blamesMessage(code packet.ReasonCode) bool {
	switch code {
	case packet.NotAuthorized, packet.TopicNameInvalid, packet.PacketTooLarge, packet.PayloadFormatInvalid,
		packet.RetainNotSupported, packet.QoSNotSupported:
		return true
	}
	return false
}
