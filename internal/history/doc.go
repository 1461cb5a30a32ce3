// Package history has only tests. They play the same random histories to one node and to a cluster, and compare
// what each client sees.
//
// A history is a series of rounds. In a round one client writes many packets without waiting for answers. It may
// end its connection in between and connect again at once, at any node. The others listen and acknowledge. Because
// a connection's packets take effect in their order, and before the next connection's, a round has one result. These
// differences are lawful, and are not compared:
//
//   - the order of messages with different Topic Names or different QoS, Packet Identifiers, and DUP
//   - what a connection gets once its client has given it up, and QoS 0 that was meant for such a connection
//   - retained messages for a subscription that is removed or replaced, or whose connection ends, in the same round
//   - whether a retained message comes if its topic gets a newer one behind the SUBSCRIBE. If so, only QoS 0 may pass it
//
// In a race, one client retains messages while another subscribes. The subscriber may begin with any of them. From
// there it must get each message once and in order. With QoS 0, a cluster may send a retained message ahead of
// older ones that are still on their way. The subscriber ends on the newest all the same.
//
// A failure prints the history and its seed: see package randtest. HOLDFAST_HISTORIES sets the number of histories.
package history
