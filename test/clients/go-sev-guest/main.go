// Asks /dev/sev-guest for a derived key with go-sev-guest, and prints the key.
package main

import (
	"log"
	"os"

	"github.com/google/go-sev-guest/client"
	"github.com/google/go-sev-guest/client/linuxabi"
	"github.com/google/go-sev-guest/kds"
)

func main() {
	device, err := client.OpenDevice()
	check(err)
	tcb, err := kds.ComposeTCBParts(kds.TCBParts{BlSpl: 10, TeeSpl: 1, SnpSpl: 23, UcodeSpl: 84})
	check(err)
	fields := client.GuestFieldSelect{GuestPolicy: true, Measurement: true, TCBVersion: true}
	response := &linuxabi.SnpDerivedKeyRespABI{}
	_, err = device.Ioctl(linuxabi.IocSnpGetDerivedKey, &linuxabi.SnpUserGuestRequest{
		ReqData: &linuxabi.SnpDerivedKeyReqABI{
			// The library has no name for KEY_SEL, which is in bits 1 and 2.
			RootKeySelect:    1 << 1,
			GuestFieldSelect: fields.ABI(),
			TCBVersion:       uint64(tcb),
		},
		RespData: response,
	})
	check(err)
	os.Stdout.Write(response.Data[:])
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
