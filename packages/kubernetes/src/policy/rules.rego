# What the guest's agent may do for its host, which is the attacker: it writes every field of every
# request, in any order, as often as it likes. Whatever is not allowed below is refused.
#
# These rules are the same for every pod. What is the pod's own stands in `pod`, at the end of the file.
# "Was allowed" is all that state can say: a request may fail after it was allowed, and nothing here learns of
# exit codes, of what is in a copied file, or of time.
#
# Compare the values that the agent uses, not text that is built from them. Where the agent accepts several
# spellings of a value, allow only the canonical one.
#
# The agent's engine, regorus, gets two forms wrong: a comprehension in the head of a rule with a body, and
# `every key in list { not map[key] }`. Put the first into the body, and the second into a function.
package agent_policy

import future.keywords.every
import future.keywords.if
import future.keywords.in

# ---------------------------------------------------------------------------------------------------------------
# Threat: a request that nobody thought of. Every message that the agent knows has an answer, and it is no.

default AddARPNeighborsRequest := false
default AddSwapPathRequest := false
default AddSwapRequest := false
default CloseStdinRequest := false
default CopyFileRequest := false
default CreateContainerRequest := false
default CreateSandboxRequest := false
default DestroySandboxRequest := false
default ExecProcessRequest := false
default GetDiagnosticDataRequest := false
default GetIPTablesRequest := false
default GetMetricsRequest := false
default GetOOMEventRequest := false
default GuestDetailsRequest := false
default ListInterfacesRequest := false
default ListRoutesRequest := false
default MemAgentCompactConfig := false
default MemAgentMemcgConfig := false
default MemHotplugByProbeRequest := false
default OnlineCPUMemRequest := false
default PauseContainerRequest := false
default ReadStreamRequest := false
default RemoveContainerRequest := false
default RemoveStaleVirtiofsShareMountsRequest := false
default ReseedRandomDevRequest := false
default ResizeVolumeRequest := false
default ResumeContainerRequest := false
default SetGuestDateTimeRequest := false
default SetIPTablesRequest := false
default SetPolicyRequest := false
default SignalProcessRequest := false
default StartContainerRequest := false
default StatsContainerRequest := false
default TtyWinResizeRequest := false
default UpdateContainerRequest := false
default UpdateEphemeralMountsRequest := false
default UpdateInterfaceRequest := false
default UpdateRoutesRequest := false
default VolumeStatsRequest := false
default WaitProcessRequest := false
default WriteStreamRequest := false

# Needed by every pod, and they change nothing. Use of memory and processor time can be seen from outside anyway.
DestroySandboxRequest := true
GetOOMEventRequest := true
GuestDetailsRequest := true
RemoveStaleVirtiofsShareMountsRequest := true
StatsContainerRequest := true

# ---------------------------------------------------------------------------------------------------------------
# Threat: output that leaves the guest in clear text. Only for containers whose owner said so.

ReadStreamRequest if {
	container := container_of(input.container_id)
	container.logs
}

GetDiagnosticDataRequest if {
	input.log_type == "termination_log"
	container := container_of(input.container_id)
	container.logs
}

WaitProcessRequest if data.pstate.names[input.container_id]

# ---------------------------------------------------------------------------------------------------------------
# Threat: packets for the loopback device, where programs of a pod trust each other, led to or from outside.

# The agent selects the interface by its hardware address, or else by its name. That of lo is all zeros.
UpdateInterfaceRequest if {
	not is_peer_pod # its forwarder sets up the network
	is_external_device(input.interface.name)
	is_external_device(input.interface.device)
	is_hardware_address(input.interface.hwAddr)
	input.interface.hwAddr != "00:00:00:00:00:00"
	input.interface.raw_flags in {0, 128} # 128: no ARP
	every address in input.interface.IPAddresses {
		is_external_address(address.address)
		is_prefix_length(address.mask)
	}
}

UpdateRoutesRequest if {
	not is_peer_pod
	every route in input.routes.Routes {
		is_external_device(route.device)
		every network in [route.dest, route.source, route.gateway] { is_external_network(network) }
	}
}

AddARPNeighborsRequest if {
	not is_peer_pod
	every neighbor in input.neighbors.ARPNeighbors {
		is_external_device(neighbor.device)
		neighbor.state in {2, 128} # reachable, permanent
		neighbor.flags in {0, 8} # 8: proxy
		is_external_address(neighbor.toIPAddress.address)
	}
}

# The kernel ends a name at a NUL byte, or after 15 bytes.
is_external_device(device) if {
	regex.match("^[A-Za-z0-9_.-]{1,15}$", device)
	device != "lo"
}

is_hardware_address(address) if regex.match("^[0-9A-Fa-f]{2}(:[0-9A-Fa-f]{2}){5}$", address)

is_external_address(address) if {
	regex.match(`^(0|[1-9][0-9]{0,2})(\.(0|[1-9][0-9]{0,2})){3}$`, address)
	not startswith(address, "127.")
}

# The first group is not zero, which excludes ::1 and the IPv6 forms of IPv4 addresses.
is_external_address(address) if regex.match("^[1-9a-f][0-9a-f]{0,3}(:(0|[1-9a-f][0-9a-f]{0,3})?){2,7}$", address)

is_prefix_length(text) if regex.match("^(0|[1-9][0-9]{0,2})$", text)

# A wider route that includes loopback addresses loses to the kernel's own.
is_external_network(network) if network in {"", "::", "::/0", "::/1"}

is_external_network(network) if is_external_address(network)

is_external_network(network) if {
	parts := split(network, "/")
	count(parts) == 2
	is_external_address(parts[0])
	is_prefix_length(parts[1])
}

# ---------------------------------------------------------------------------------------------------------------
# Threat: a guest that is set up again or otherwise, with hooks, modules or disks where a container's files belong.

CreateSandboxRequest := {"allowed": true, "ops": [
	{"op": "add", "path": "/pstate/sandbox", "value": input.sandbox_id},
	{"op": "add", "path": "/pstate/hostname", "value": input.hostname},
	{"op": "add", "path": "/pstate/containers", "value": {}}, # name: newest id, whether it was started, and signalled
	{"op": "add", "path": "/pstate/names", "value": {}}, # id: name, for every id there ever was
	{"op": "add", "path": "/pstate/ran", "value": {}}, # name: true, once it was started
	{"op": "add", "path": "/pstate/disks", "value": {}}, # volume: address of its disk
]} if {
	not data.pstate.sandbox
	regex.match("^[0-9a-f]{64}$", input.sandbox_id)
	regex.match(pod.hostname, input.hostname)
	is_hostname_for_mesh(input.hostname)
	input.guest_hook_path == ""
	input.kernel_modules == []
	may_share_processes(input.sandbox_pidns)
	count(input.storages) == 1
	memory := input.storages[0]
	memory.mount_point == "/run/kata-containers/sandbox/shm"
	[memory.driver, memory.driver_options, memory.source, memory.fstype] == ["ephemeral", [], "shm", "tmpfs"]
	memory.fs_group == null
	every option in memory.options { regex.match("^(noexec|nosuid|nodev|mode=1777|size=[0-9]+)$", option) }
	every option in ["noexec", "nosuid", "nodev"] { option in memory.options }
}

is_meshed if object.get(pod, "mesh", false) == true

is_peer_pod if object.get(pod, "peerPod", false) == true

# The owner's choice. Nothing in a request may select the rules of a container runtime.
is_cri_o if object.get(pod, "containerRuntime", "") == "cri-o"

is_hostname_for_mesh(_) if not is_meshed

# A resolver without a search list appends the hostname's domain to short names.
is_hostname_for_mesh(hostname) if not regex.match(`\.`, hostname)

is_hostname_for_mesh(hostname) if {
	domain := object.get(pod, "domain", "")
	domain != ""
	labels := split(hostname, ".")
	hostname == concat(".", [labels[0], domain])
}

may_share_processes(shared) if shared == false

may_share_processes(shared) if pod.sharesProcesses == shared

# ---------------------------------------------------------------------------------------------------------------
# Threat: files of the host's in places that nobody expects. What is in a copied file stays the host's word.

CopyFileRequest if {
	input.file_type in {"Regular", "Directory", "Symlink"}
	startswith(input.path, shared_directory)
	parts := split(substring(input.path, count(shared_directory), -1), "/")
	every part in parts { is_file_name(part) }
	regex.match("^[0-9a-f]{64}-[0-9a-f]{16}-.", parts[0])
	may_copy(substring(parts[0], 0, 64), substring(parts[0], 82, -1))
	is_safe_link(parts)
	bits.and(input.file_mode, 2048) == 0 # would run as its owner
}

shared_directory := "/run/kata-containers/shared/containers/"

# Before its container is there; afterwards only what may change while it runs, such as a token.
may_copy(id, name) if {
	name in pod.copied
	not data.pstate.names[id]
}

may_copy(_, name) if name in pod.changing

is_safe_link(_) if input.file_type != "Symlink"

is_safe_link(parts) if {
	count(parts) > 1
	is_string(input.symlink_target)
	every part in split(input.symlink_target, "/") { is_file_name(part) }
}

is_file_name(part) if {
	not part in {"", ".", ".."}
	has_no_nul(part)
}

has_no_nul(text) if regex.match(`^[^\x00]*$`, text)

# ---------------------------------------------------------------------------------------------------------------
# Threat: another container than the owner declared. The host names the one that it means; then every field has to
# be that one's. All conditions below have to hold.

CreateContainerRequest := {"allowed": true, "ops": array.concat(of_container, array.concat(of_disks, of_later))} if {
	name
	count(creation_refused_by) == 0
	of_container := [
		{"op": "add", "path": concat("/", ["/pstate/containers", name]), "value": {"id": input.container_id, "started": false}},
		{"op": "add", "path": concat("/", ["/pstate/names", input.container_id]), "value": name},
		{"op": "add", "path": "/pstate/cgroup", "value": cgroup_prefix},
	]
	of_disks := [{"op": "add", "path": concat("/", ["/pstate/disks", disk[0]]), "value": disk[1]} | some disk in disks]

	# What was created before an init container runs again may have missed its mounts, and is never started.
	of_later := [{"op": "remove", "path": concat("/", ["/pstate/containers", one])} | some one in declared.before; is_created(one)]
}

creation_refused_by := [condition | some condition in creation_conditions; not creation[condition]]

creation_conditions := [
	"declaration", "kind of container", "identity", "order", "annotations", "arguments", "environment", "user", "capabilities",
	"privileges", "working directory", "terminal", "namespaces", "kernel settings", "hidden paths", "unused fields",
	"hostname", "cgroup", "root file system", "image", "mounts", "mount propagation", "storages", "disks", "devices", "GPUs",
]

annotations := input.OCI.Annotations

cri_keys := {"type": "io.kubernetes.cri.container-type", "name": "io.kubernetes.cri.container-name"} if not is_cri_o

cri_keys := {"type": "io.kubernetes.cri-o.ContainerType", "name": "io.kubernetes.container.name"} if is_cri_o

# The one that is meant. Names of containers have no capitals, so SANDBOX is none.
name := annotations[cri_keys.name] if annotations[cri_keys.type] == "container"

name := "SANDBOX" if annotations[cri_keys.type] == "sandbox"

declared := pod.containers[name]

creation["declaration"] := true if declared

# Three places say whether it is the sandbox, and the agent reads each of them somewhere.
creation["kind of container"] := true if {
	kind := {"SANDBOX": "sandbox"}
	type := object.get(kind, name, "container")
	annotations[cri_keys.type] == type
	annotations["io.katacontainers.pkg.oci.container_type"] == concat("_", ["pod", type])
	pulled.metadata[cri_keys.type] == type
	pulled.metadata["io.katacontainers.pkg.oci.container_type"] == concat("_", ["pod", type])
	every key, value in pulled.metadata { is_allowed_annotation(key, value) }
}

# An id that the agent knows already would start what was created under it before.
creation["identity"] := true if {
	regex.match("^[0-9a-f]{64}$", input.container_id)
	input.exec_id in {input.container_id, ""} # the Go runtime, runtime-rs
	object.get(data.pstate.names, input.container_id, name) == name
}

# Each declared container once at a time, behind those that come before it. One that was created and never started
# gives way to a newer one: the host may have failed to create it.
creation["order"] := true if {
	not data.pstate.containers[name].started
	is_turn(name)
}

# Init containers that came before have run and are gone, and sidecars were started and not signalled. That
# one has succeeded, or still runs, cannot be seen.
is_turn(one) if {
	container := pod.containers[one]
	every earlier in container.ended {
		data.pstate.ran[earlier]
		not is_created(earlier)
	}
	every earlier in container.running { is_running(earlier) }
	every later in container.before { not is_started(later) }
}

is_created(one) if data.pstate.containers[one]

is_started(one) if data.pstate.containers[one].started

is_running(one) if {
	is_started(one)
	not data.pstate.containers[one].signalled
}

# The agent gives devices to a container whose annotations ask for them.
creation["annotations"] := true if {
	every key, value in annotations { is_allowed_annotation(key, value) }
}

# The agent takes a container for the sandbox if the key of either runtime says so. A request has those of one.
is_allowed_annotation(key, _) if {
	not is_cri_o
	startswith(key, "io.kubernetes.cri.")
}

# CRI-O passes on all labels and annotations, also those that controllers add. The guest reads only these.
is_allowed_annotation(key, _) if {
	is_cri_o
	not regex.match(`^(cdi\.k8s\.io|io\.(katacontainers|confidentialcontainers|kubernetes\.(cri\.|container\.terminationMessage)))`, key)
}

is_allowed_annotation(key, _) if {
	is_cri_o
	key == "io.katacontainers.config.hypervisor.cc_init_data" # stays in the image's metadata
}

# The adaptor's webhook turns a pod's resources into these.
is_allowed_annotation(key, value) if {
	is_peer_pod
	key in {"io.katacontainers.config.hypervisor.default_vcpus", "io.katacontainers.config.hypervisor.default_memory"}
	regex.match("^[0-9]+$", value)
}

is_allowed_annotation(key, _) if {
	key in {"io.katacontainers.pkg.oci.bundle_path", "io.katacontainers.pkg.oci.container_type", "nerdctl/network-namespace"}
}

is_allowed_annotation(key, value) if pod.annotations[key] == value

# The agent hands the host the file that is mounted at this path.
is_allowed_annotation(key, value) if {
	key == "io.kubernetes.container.terminationMessagePath"
	value == declared.terminationLog
}

is_allowed_annotation(key, value) if {
	key == "io.kubernetes.container.terminationMessagePolicy"
	value in {"File", "FallbackToLogsOnError"}
}

# "GPUs" checks these.
is_allowed_annotation(key, _) if gpu_annotations[key]

process := input.OCI.Process

creation["arguments"] := true if {
	given := in_effect(process.Env, declared)
	process.Args == [text_of(argument, given) | some argument in declared.arguments]
}

creation["environment"] := true if is_environment(process.Env, declared)

creation["user"] := true if {
	is_user(process.User, declared)
	input.string_user == null
}

# Fewer can be as bad as more: a program that cannot give up root stays root.
creation["capabilities"] := true if {
	expected := {capability | some capability in declared.capabilities}
	optional := {capability | some capability in declared.optionalCapabilities}
	every group in ["Bounding", "Effective", "Permitted"] {
		({trim_prefix(capability, "CAP_") | some capability in process.Capabilities[group]} | optional) == expected
	}
	process.Capabilities.Inheritable == []
	process.Capabilities.Ambient == []
}

creation["privileges"] := true if {
	process.NoNewPrivileges == declared.noNewPrivileges
	process.SelinuxLabel == ""
}

creation["working directory"] := true if process.Cwd == declared.directory

creation["terminal"] := true if process.Terminal == declared.terminal

# Anything else would join a namespace, or stay in the guest's own.
creation["namespaces"] := true if {
	joined := [[one.Type, one.Path] | some one in input.OCI.Linux.Namespaces; one.Path != ""]
	joined == joined_namespaces
	types := sort([one.Type | some one in input.OCI.Linux.Namespaces; one.Path == ""])
	count(types) + count(joined) == count(input.OCI.Linux.Namespaces)
	types in {["ipc", "mount", "uts"], ["ipc", "mnt", "uts"], ["cgroup", "ipc", "mnt", "uts"]} # runtime-rs says mnt
	may_share_processes(input.sandbox_pidns)
}

# The forwarder adds the namespace that has the pod's network and the mesh's firewall.
joined_namespaces := [["network", "/run/netns/podns"]] if is_peer_pod

joined_namespaces := [] if not is_peer_pod

creation["kernel settings"] := true if {
	every key, value in input.OCI.Linux.Sysctl { is_sysctl(key, value) }
	every key, value in declared.sysctls { input.OCI.Linux.Sysctl[key] == value }
}

is_sysctl(key, value) if pod.sysctls[key] == value

is_sysctl(key, value) if {
	not pod.sysctls[key]
	usual_sysctls[key] == value
}

usual_sysctls := {"net.ipv4.ip_unprivileged_port_start": "0", "net.ipv4.ping_group_range": "0 2147483647"}

# Fewer would show a container the guest's kernel, and others would hide its own files from it.
creation["hidden paths"] := true if {
	every path in array.concat(input.OCI.Linux.MaskedPaths, input.OCI.Linux.ReadonlyPaths) {
		may_hide(path)
	}
	hides_kernel(input.OCI.Linux, declared)
}

# No directory of a process, which leads to its files.
may_hide(path) if {
	regex.match("^/proc/[a-z_-]+$", path)
	not path in {"/proc/self", "/proc/thread-self"}
}

# Elsewhere in /sys a program reads what the hardware has measured.
may_hide(path) if regex.match("^/sys/(firmware|devices/virtual/powercap|devices/system/cpu/cpu[0-9]+/thermal_throttle)$", path)

may_hide(path) if {
	is_cri_o
	path == "/sys/fs/selinux"
}

hides_kernel(_, container) if container.unmasked

hides_kernel(linux, _) if {
	every name in ["acpi", "asound", "kcore", "keys", "latency_stats", "timer_list", "timer_stats", "sched_debug", "scsi"] {
		concat("/", ["/proc", name]) in linux.MaskedPaths
	}
	"/sys/firmware" in linux.MaskedPaths
	every name in ["bus", "fs", "irq", "sys", "sysrq-trigger"] { concat("/", ["/proc", name]) in linux.ReadonlyPaths }
}

# Hooks run programs outside the container; a system call filter can make a program believe that it gave up root.
creation["unused fields"] := true if {
	linux := input.OCI.Linux
	every value in [input.OCI.Solaris, input.OCI.Windows, linux.Seccomp, linux.IntelRdt] { value == null }
	input.OCI.Hooks in {null, no_hooks}
	every value in [linux.Resources.BlockIO, linux.Resources.Network, linux.Resources.Pids] { value == null }
	every value in [linux.UIDMappings, linux.GIDMappings, linux.Resources.Devices, input.shared_mounts] { value == [] }
	linux.MountLabel == ""
	every value in [input.stdin_port, input.stdout_port, input.stderr_port] { value == 0 }
	startswith(input.OCI.Version, "1.")
}

# What runtime-rs leaves of hooks that ran on the host.
no_hooks := {"Prestart": [], "CreateRuntime": [], "CreateContainer": [], "StartContainer": [], "Poststart": [], "Poststop": []}

# Every container has its own cgroup, named after its ID, next to that of the first container. The agent kills a
# container by its cgroup, so a shared or nested one would let the host stop a sidecar. Probes and hooks join the
# cgroup of their container. Without Resources, which "unused fields" requires, processes would stay in the agent's.
creation["cgroup"] := true if {
	input.OCI.Linux.CgroupsPath == concat("", [cgroup_prefix, input.container_id])
	object.get(data.pstate, "cgroup", cgroup_prefix) == cgroup_prefix
	not regex.match("kata-agent", cgroup_prefix)
	cgroup_depth >= minimum_cgroup_depth
	every limit in input.OCI.Linux.Resources.HugepageLimits { regex.match("^[0-9]+[KMG]B$", limit.Pagesize) } # in a file name
}

cgroup_prefix := trim_suffix(input.OCI.Linux.CgroupsPath, input.container_id)

# cgroupfs: /kubepods/burstable/podUID/ID. The agent would read ":" as a separator too.
cgroup_depth := count(split(cgroup_prefix, "/")) - 1 if {
	regex.match("^(/[A-Za-z0-9_-][A-Za-z0-9_.@-]*)+/([a-z]+-)?$", cgroup_prefix)
}

# systemd: kubepods-podUID.slice:cri-containerd:ID is kubepods.slice/kubepods-podUID.slice/cri-containerd-ID.scope.
# The last word has no dot: the agent and systemd disagree about a name that ends in .slice.slice.
cgroup_depth := count(split(parts[0], "-")) + 1 if {
	regex.match(`^([A-Za-z0-9][A-Za-z0-9_.]*-)*[A-Za-z0-9][A-Za-z0-9_]*\.slice:[a-z][a-z-]*:$`, cgroup_prefix)
	parts := split(cgroup_prefix, ":")
}

# The mesh's firewall lets the agent pull images, and recognizes it by a cgroup that is less deep than the
# initializer's. The agent's is system.slice/kata-agent.service.
minimum_cgroup_depth := 3 if is_meshed

minimum_cgroup_depth := 2 if not is_meshed

# All containers are the same replica. "environment" checks the value of HOSTNAME.
creation["hostname"] := true if {
	input.OCI.Hostname in {"", data.pstate.hostname}
	has_hostname(process.Env)
}

has_hostname(_) if name == "SANDBOX"

has_hostname(environment) if {
	some entry in environment
	startswith(entry, "HOSTNAME=")
}

creation["root file system"] := true if {
	input.OCI.Root.Path == concat("", ["/run/kata-containers/", input.container_id, "/rootfs"])
	input.OCI.Root.Readonly == declared.readonlyRoot
}

# ---------------------------------------------------------------------------------------------------------------
# Threat: a declared container with another program. The guest pulls what `source` says, and checks its digest.

image_storages := [storage | some storage in input.storages; storage.driver == "image_guest_pull"]

pulled := json.unmarshal(trim_prefix(image_storages[0].driver_options[0], "image_guest_pull="))

creation["image"] := true if {
	count(image_storages) == 1
	storage := image_storages[0]
	is_image(storage.source, declared.image)
	count(storage.driver_options) == 1
	regex.match(pull_options, storage.driver_options[0])
	[storage.fstype, storage.options, storage.fs_group, storage.shared] == ["overlay", [], null, false]
	storage.mount_point == input.OCI.Root.Path
}

pull_options := `^image_guest_pull=\{"metadata":\{[^{}]*\}\}$` if not is_cri_o

# Some of CRI-O's values are JSON, so strings may have braces.
pull_options := `^image_guest_pull=\{"metadata":\{("([^"\\]|\\.)*"[:,]?)*\}\}$` if is_cri_o

is_image(source, image) if source == image

# With a digest the rest of the name only says where the bytes come from.
is_image(source, image) if {
	parts := split(source, "@")
	expected := split(image, "@")
	count(parts) == 2
	startswith(parts[1], "sha256:")
	parts[1] == expected[1]
}

# ---------------------------------------------------------------------------------------------------------------
# Threat: files, directories and disks in other places than declared, so that a program reads the host's or writes
# to the host.

creation["mounts"] := true if {
	mounts := input.OCI.Mounts
	places := {place_of(mount) | some mount in mounts}
	count(places) == count(mounts)
	every mount in mounts { is_mount(mount, mount_at(place_of(mount))) }
	missing := {place | some place, mount in declared.mounts; not mount.optional} - places
	count(missing) == 0
	missing_usual := {place | some place, _ in usual_mounts; not may_lack(place)} - places
	count(missing_usual) == 0
	count(hidden_mounts) == 0
	depths := [depth_of(mount) | some mount in mounts; mount.type_ == "bind"]
	depths == sort(depths) # as containerd orders them: through a link in the image, /run hides /var/run/secrets
}

depth_of(mount) := count(split(place_of(mount), "/")) if not is_of_cri_o(mount.options)

depth_of(mount) := 0 if is_of_cri_o(mount.options)

# CRI-O's own mounts have no propagation, and come before all volumes.
is_of_cri_o(options) if {
	is_cri_o
	count({option | some option in options} & {"rprivate", "rshared", "rslave"}) == 0
}

creation["mount propagation"] := true if input.OCI.Linux.RootfsPropagation == declared.rootPropagation

# A mount hides what was mounted below it before, and then a program writes to the wrong place.
hidden_mounts := [mount.destination |
	places := [concat("", [place_of(other), "/"]) | some other in input.OCI.Mounts]
	some at, mount in input.OCI.Mounts
	some later, place in places
	later > at
	startswith(mount.destination, place)
	not is_marker(mount)
]

# Nothing needs this file, so a volume at /run may hide it.
is_marker(mount) if {
	is_of_cri_o(mount.options)
	mount.destination == "/run/.containerenv"
}

may_lack(place) if {
	name == "SANDBOX"
	place in {"/sys/fs/cgroup", "/etc/hosts", "/etc/hostname", "/run/.containerenv"}
}

# containerd leaves these out where a volume is mounted at /dev.
may_lack(place) if {
	object.get(declared.mounts, "/dev", null) != null
	place in {"/dev/pts", "/dev/mqueue"}
}

place_of(mount) := trim_suffix(mount.destination, "/")

mount_at(destination) := object.get(declared.mounts, destination, usual_mounts[destination])

mount_at(destination) := declared.mounts[destination] if not usual_mounts[destination]

usual_mounts := containerd_mounts if not is_cri_o

usual_mounts := object.union(containerd_mounts, cri_o_mounts) if is_cri_o

# Not its /etc/passwd and /etc/group for a user that the image lacks: the host would choose HOME and what names mean.
cri_o_mounts := {
	"/etc/hostname": {"copied": "hostname", "options": ["bind rw", "bind ro", "bind nodev noexec nosuid ro"]},
	"/etc/resolv.conf": {"copied": "resolv.conf", "options": ["bind nodev noexec nosuid rw", "bind nodev noexec nosuid ro"]},
	"/run/.containerenv": {"copied": ".containerenv", "options": ["bind rw", "bind ro"]},
}

# What every container gets. Sorted options; the node's version decides between them.
containerd_mounts := {
	"/proc": {"type": "proc", "source": "proc", "options": ["nodev noexec nosuid"]},
	"/dev": {"type": "tmpfs", "source": "tmpfs", "options": ["mode=755 nosuid size=65536k strictatime"]},
	"/dev/pts": {
		"type": "devpts", "source": "devpts",
		"options": ["gid=5 mode=0620 newinstance noexec nosuid ptmxmode=0666"],
	},
	"/dev/mqueue": {"type": "mqueue", "source": "mqueue", "options": ["nodev noexec nosuid"]},
	"/dev/shm": {"type": "bind", "source": "/run/kata-containers/sandbox/shm", "options": ["rbind"]},
	"/sys": {"type": "sysfs", "source": "sysfs", "options": ["nodev noexec nosuid ro"]},
	"/sys/fs/cgroup": {"type": "cgroup", "source": "cgroup", "options": [
		"nodev noexec nosuid relatime ro",
		"nodev noexec nosuid nsdelegate relatime ro",
		"memory_recursiveprot nodev noexec nosuid relatime ro",
		"memory_recursiveprot nodev noexec nosuid nsdelegate relatime ro",
	]},
	"/etc/hosts": {"copied": "hosts", "options": ["rbind rprivate rw", "rbind ro rprivate"]},
	"/etc/hostname": {"copied": "hostname", "options": ["rbind rprivate rw", "rbind ro rprivate"]},
	"/etc/resolv.conf": {"copied": "resolv.conf", "options": ["rbind rprivate rw", "rbind ro rprivate"]},
}

# The agent looks up each option as a whole, and ignores unknown ones on a bind mount. No allowed list has two
# options that contradict each other, so their order does not matter.
is_mount(mount, expected) if {
	some allowed in expected.options
	sort(mount.options) == as_sent(split(allowed, " "))
	is_source(mount, expected)
}

as_sent(options) := options if not is_cri_o

as_sent(options) := options if is_of_cri_o(options)

# Beside rbind, it changes nothing.
as_sent(options) := array.concat(["bind"], options) if {
	is_cri_o
	not is_of_cri_o(options)
}

is_source(mount, expected) if [mount.type_, mount.source] == [expected.type, expected.source]

is_source(mount, expected) if {
	mount.type_ == "bind"
	own := concat("", [shared_directory, input.container_id, "-"])
	startswith(mount.source, own)
	rest := substring(mount.source, count(own), -1)
	regex.match("^[0-9a-f]{16}-", rest)
	substring(rest, 17, -1) == expected.copied
}

is_source(mount, expected) if {
	mount.type_ == "bind"
	mount.source == concat("", ["/run/kata-containers/sandbox/ephemeral/", expected.memory])
	some storage in input.storages
	storage.mount_point == mount.source
}

is_source(mount, expected) if {
	mount.type_ == "bind"
	expected.disk
	some storage in input.storages
	storage.mount_point == mount.source
	is_encrypted_disk(storage)
}

# Each belongs to a mount, so none can lie where a root file system or another volume will be.
creation["storages"] := true if {
	every storage in input.storages { is_storage(storage) }
}

is_storage(storage) if storage.driver == "image_guest_pull"

is_storage(storage) if {
	some mount in input.OCI.Mounts
	mount.source == storage.mount_point
	expected := mount_at(place_of(mount))
	expected.memory
	[storage.driver, storage.source, storage.fstype, storage.driver_options] == ["ephemeral", "tmpfs", "tmpfs", []]
	every option in storage.options { is_memory_option(option) }
	is_fs_group(storage.fs_group)
}

is_memory_option(option) if regex.match("^size=[0-9]+$", option)

is_memory_option(option) if {
	regex.match("^fsgid=(0|[1-9][0-9]*)$", option)
	to_number(trim_prefix(option, "fsgid=")) in pod.fsGroups
}

is_storage(storage) if {
	some mount in input.OCI.Mounts
	mount.source == storage.mount_point
	expected := mount_at(place_of(mount))
	expected.disk
	is_encrypted_disk(storage)
}

# Which disk the host puts behind an address does not matter: the guest makes up a key and a new file system.
is_encrypted_disk(storage) if {
	storage.mount_point == concat("", ["/run/kata-containers/sandbox/storage/", base64url.encode(storage.source)])
	is_disk(storage.driver, storage.source)
	storage.fstype == "ext4"
	storage.options == []
	storage.shared == true # otherwise the agent formats it again after a container is removed
	sort(storage.driver_options) == ["create_filesystem", "encryption_key=ephemeral"]
	is_fs_group(storage.fs_group)
}

is_disk(type, address) if {
	type == "blk"
	regex.match("^[0-9a-f]{2}(/[0-9a-f]{2})*$", address)
}

is_disk(type, address) if {
	type == "scsi"
	regex.match("^[0-9]+:[0-9]+$", address)
}

is_fs_group(group) if group == null

is_fs_group(group) if group.group_id in pod.fsGroups

# One volume is one disk in all containers, and two volumes are two.
disks := {[volume, storage.source] |
	some mount in input.OCI.Mounts
	expected := mount_at(place_of(mount))
	volume := expected.disk
	some storage in input.storages
	storage.mount_point == mount.source
}

creation["disks"] := true if {
	known := {[volume, address] | some volume, address in data.pstate.disks}
	all := disks | known
	count({pair[0] | some pair in all}) == count(all)
	count({pair[1] | some pair in all}) == count(all)
}

# A block device is the host's: programs have to take what they read there for what it is.
creation["devices"] := true if {
	blocks := [device | some device in input.devices; not is_vfio(device)]
	{device.container_path | some device in blocks} == {path | some path in declared.devices}
	{device.Path | some device in input.OCI.Linux.Devices} == {path | some path in declared.devices}
	count(blocks) == count(declared.devices)
	count(input.OCI.Linux.Devices) == count(declared.devices)
	every device in blocks {
		is_disk(device.type_, device.id)
		device.options == []
	}
	every device in input.OCI.Linux.Devices { device.Type == "b" }
}

# As many as the container's limit says. Nothing here shows that a GPU is genuine, or in confidential mode.
creation["GPUs"] := true if {
	count(gpu_annotations) == declared.gpus
	count({value | some value in gpu_annotations}) == declared.gpus
	every value in gpu_annotations { regex.match(`^nvidia\.com/gpu=(0|[1-9][0-9]*)$`, value) }
	gpus := [device | some device in input.devices; is_vfio(device)]
	count(gpus) in {0, declared.gpus} # none where they were plugged in before the guest booted
	count({device.id | some device in gpus}) == count(gpus)
	every device in gpus { is_gpu(device) }
}

gpu_annotations := {key: value | some key, value in annotations; regex.match(`^cdi\.k8s\.io/vfio[0-9]+$`, key)}

is_vfio(device) if device.type_ == "vfio-pci-gk"

is_gpu(device) if {
	gpu_annotations[concat("", ["cdi.k8s.io/", device.id])]
	device.container_path == concat("", ["/dev/vfio/devices/", device.id])
	device.vm_path == ""
	count(device.options) == 1
	regex.match(`^[0-9a-f]{4}:[0-9a-f]{2}:[01][0-9a-f]\.[0-7]=[0-9a-f]{2}(/[0-9a-f]{2})*$`, device.options[0])
}

# ---------------------------------------------------------------------------------------------------------------
# Threat: variables that change what a program does, by being there, missing or different.

is_environment(sent, container) if {
	# The agent skips an entry with a NUL byte, which would unset the variable or restore the image's value.
	every text in sent { has_no_nul(text) }
	given := in_effect(sent, container)
	names := {key_of(entry) | some entry in given}
	count(names) == count(given)
	entries := {entry | some entry in given}
	fixed := {text_of(entry, given) | some entry in container.environment}
	count(fixed - entries) == 0
	others := entries - fixed
	every entry in others { is_variable(key_of(entry), entry, container) }
	every variable in container.fromHost { is_given(variable, names) }
}

# Where a pod sets a variable of its image, containerd sends both. The agent takes the last.
in_effect(sent, container) := given if {
	given := [entry | some at, entry in sent; not is_shadowed(sent, at, container)]
}

is_shadowed(sent, at, container) if {
	sent[at] in container.shadowed
	some later, entry in sent
	later > at
	key_of(entry) == key_of(sent[at])
}

key_of(entry) := parts[0] if parts := split(entry, "=")

is_given(variable, names) if variable.name in names

is_given(variable, _) if variable.optional

# Declared, with a value that only the host knows: its form is all that can be checked.
is_variable(key, entry, container) if {
	some variable in container.fromHost
	variable.name == key
	entry != key # the agent skips an entry without "="
	value := substring(entry, count(key) + 1, -1)
	regex.match(variable.form, value)
	fits_hostname(object.get(container.fromHostname, key, "none"), value)
}

is_variable(_, entry, _) if entry == concat("", ["HOSTNAME=", data.pstate.hostname])

is_variable(_, entry, container) if {
	entry == "TERM=xterm"
	container.terminal
}

# Addresses of Services: of the API server for all, of others unless the pod wants none.
is_variable(key, entry, container) if {
	not is_fixed(key, container)
	regex.match(service_names[container.services], key)
	some form in service_forms
	regex.match(form, entry)
}

fits_hostname(part, _) if part == "none"

# The hostname is the pod's name, with or without a domain.
fits_hostname(part, value) if {
	part == "name"
	startswith(concat("", [data.pstate.hostname, "."]), concat("", [value, "."]))
}

fits_hostname(part, value) if {
	part == "index"
	labels := split(data.pstate.hostname, ".")
	words := split(labels[0], "-")
	value == words[count(words) - 1]
}

is_fixed(key, container) if {
	some entry in container.environment
	is_string(entry)
	startswith(entry, concat("", [key, "="]))
}

service_names := {"all": "^[A-Z]", "kubernetes": "^KUBERNETES_(SERVICE_|PORT)", "none": "^$"}

service_forms := [
	`^[A-Z][A-Z0-9_]*_SERVICE_HOST=[0-9a-f.:]+$`,
	`^[A-Z][A-Z0-9_]*_SERVICE_PORT(_[A-Z0-9_]+)?=[0-9]{1,5}$`,
	`^[A-Z][A-Z0-9_]*_PORT(_[0-9]{1,5}_(TCP|UDP|SCTP))?=(tcp|udp|sctp)://[0-9a-f.:\[\]]+:[0-9]{1,5}$`,
	`^[A-Z][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PROTO=(tcp|udp|sctp)$`,
	`^[A-Z][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PORT=[0-9]{1,5}$`,
	`^[A-Z][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_ADDR=[0-9a-f.:]+$`,
]

# A text, or a list of texts and names of variables, which stand for what this very request gives them.
text_of(text, _) := text if is_string(text)

text_of(parts, given) := text if {
	is_array(parts)
	text := concat("", [part_of(part, given) | some part in parts])
}

part_of(part, _) := part if is_string(part)

# Kubernetes leaves a reference to a variable that is not there as it stands.
part_of(part, given) := candidates[0] if {
	start := concat("", [part.variable, "="])
	values := [substring(entry, count(start), -1) | some entry in given; startswith(entry, start)]
	candidates := array.concat(values, [concat("", ["$(", part.variable, ")"])])
}

is_user(user, container) if {
	user.UID == container.uid
	user.GID in container.gids
	user.Username == ""
	keeps_group(user, container)
	groups := {group | some group in user.AdditionalGids}
	known := array.concat(array.concat(container.groups, container.moreGroups), [user.GID])
	every group in groups { group in known }
	every group in container.groups { group in groups }
}

# Otherwise a set-group-ID program could drop the group. The guest runs the sandbox with its own settings.
keeps_group(user, _) if user.GID in user.AdditionalGids

keeps_group(_, container) if container.image == "pause"

# ---------------------------------------------------------------------------------------------------------------
# Threat: a shell in a container. Only the pod's own probes and hooks, as the container's own user.

ExecProcessRequest if count(exec_refused_by) == 0

exec_refused_by := [condition |
	some condition in ["container", "command", "environment", "user", "privileges", "working directory", "terminal"]
	not exec[condition]
]

executing := container_of(input.container_id)

exec["container"] := true if executing.started

exec["command"] := true if input.process.Args in executing.commands

exec["environment"] := true if {
	is_environment(input.process.Env, executing)
	has_hostname(input.process.Env)
}

exec["user"] := true if {
	is_user(input.process.User, executing)
	input.string_user == null
}

exec["privileges"] := true if {
	input.process.Capabilities == null
	input.process.NoNewPrivileges in {false, executing.noNewPrivileges} # the Go runtime always sends false
	input.process.SelinuxLabel == ""
}

exec["working directory"] := true if input.process.Cwd == executing.directory

exec["terminal"] := true if {
	input.process.Terminal == false
	every port in [input.stdin_port, input.stdout_port, input.stderr_port] { port == 0 }
}

# ---------------------------------------------------------------------------------------------------------------
# Threat: a workload without what has to run before or beside it.

# The declared container behind an id, if that is its newest one.
container_of(id) := object.union(pod.containers[one], {"started": current.started}) if {
	one := data.pstate.names[id]
	current := data.pstate.containers[one]
	current.id == id
}

StartContainerRequest := {"allowed": true, "ops": [
	{"op": "add", "path": concat("/", ["/pstate/containers", one, "started"]), "value": true},
	{"op": "add", "path": concat("/", ["/pstate/ran", one]), "value": true},
]} if {
	one := data.pstate.names[input.container_id]
	container := container_of(input.container_id)
	container.started == false
	is_turn(one)
}

# Sidecars end last. One that has crashed looks like one that the host wants to end, so it is not replaced while
# others need it.
may_end(one) if {
	every other in pod.containers[one].neededBy { not is_started(other) }
}

# After a signal a sidecar no longer counts as running.
SignalProcessRequest := {"allowed": true, "ops": ops} if {
	input.exec_id in {"", input.container_id}
	input.signal in stop_signals
	one := data.pstate.names[input.container_id]
	may_end(one)
	path := concat("/", ["/pstate/containers", one, "signalled"])
	ops := [{"op": "add", "path": path, "value": true} | data.pstate.containers[one].id == input.container_id]
}

# INT, QUIT, KILL, TERM, WINCH and RTMIN+3: images name one of them to be stopped by. Others do more than that;
# USR1 opens the debugger of Node, for one.
stop_signals := {2, 3, 9, 15, 28, 37}

# The end of a probe, not of the container.
SignalProcessRequest if {
	data.pstate.names[input.container_id]
	not input.exec_id in {"", input.container_id}
	input.signal in stop_signals
}

RemoveContainerRequest := {"allowed": true, "ops": [{"op": "remove", "path": concat("/", ["/pstate/containers", one])}]} if {
	one := data.pstate.names[input.container_id]
	data.pstate.containers[one].id == input.container_id
	may_end(one)
}

# One that a newer one has replaced before it was started.
RemoveContainerRequest if {
	one := data.pstate.names[input.container_id]
	newest := object.get(data.pstate.containers, one, {"id": ""})
	newest.id != input.container_id
}
