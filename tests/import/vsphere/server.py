# SPDX-License-Identifier: GPL-2.0-or-later
"""A vCenter or ESXi host on loopback that refuses what the real ones are known to refuse.

Arguments, privileges and faults are those of the vSphere Web Services API reference.  No real
server was compared with it.  estate.py and disks.py have its guests.
"""
import collections
import http.server
import json
import re
import ssl
import threading
import time
import urllib.parse
import uuid
import xml.etree.ElementTree as ElementTree
from xml.sax.saxutils import escape

from disks import stream
from estate import Datastore, Guest, Lease, Managed, array, typed

LOGIN = ("mover@vsphere.local", 'p<&>"ß s')
PAGE = 7
SUPERTYPES = {"DistributedVirtualPortgroup": "Network"}

# The arguments of each method, in the order of the schema.  Others have none.
ARGUMENTS = {
    "Login": "userName password",
    "CreateContainerView": "container type recursive",
    "RetrievePropertiesEx": "specSet options",
    "ContinueRetrievePropertiesEx": "token",
    "HasPrivilegeOnEntity": "entity sessionId privId",
    "CreateSnapshot_Task": "name description memory quiesce",
    "RemoveSnapshot_Task": "removeChildren",
    "ReconfigVM_Task": "spec",
    "HttpNfcLeaseProgress": "percent",
}
# These need a privilege and a paid license, and fail with TaskInProgress while the guest is busy.
CHANGES = {
    "CreateSnapshot_Task": "VirtualMachine.State.CreateSnapshot",
    "RemoveSnapshot_Task": "VirtualMachine.State.RemoveSnapshot",
    "ConsolidateVMDisks_Task": "VirtualMachine.State.RemoveSnapshot",
    "ShutdownGuest": "VirtualMachine.Interact.PowerOff",
    "PowerOnVM_Task": "VirtualMachine.Interact.PowerOn",
    "ReconfigVM_Task": "VirtualMachine.Config.EditDevice",
    "ExportVm": "VApp.Export",
    "ExportSnapshot": "VApp.Export",
}


class Fault(Exception):
    """From a hook, it refuses the request.  A download then gets its 'status'."""

    def __init__(self, kind, status=500, **members):
        self.kind, self.status, self.detail = kind, status, typed(kind, **members)


class Hangup(Exception):
    """From a hook, it closes the connection: in the middle of a download, or else at once."""


# 'name' is a method, or HEAD, GET, NFC or REST.  'guest' is None unless the request is about one.
Request = collections.namedtuple("Request", "name guest file", defaults=(None, ""))


def to_xml(name, value):
    if value is None or isinstance(value, list):
        return "".join(to_xml(name, item) for item in value or [])
    if isinstance(value, bool):
        value = str(value).lower()
    if not isinstance(value, dict):
        return f"<{name}>{escape(str(value))}</{name}>"
    attributes = "".join(f' {key[1:]}="{text}"' for key, text in value.items() if key[0] == "@")
    children = "".join(to_xml(key, child) for key, child in value.items() if key[0] not in "@#")
    return f"<{name}{attributes}>{value.get('#', '')}{children}</{name}>"


class Server(http.server.ThreadingHTTPServer):
    """The functions in 'before' and 'after' get each Request, under the lock."""

    def __init__(self, tls_folder, is_vcenter=True, port=0):
        super().__init__(("127.0.0.1", port), Handler)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(f"{tls_folder}/cert.pem", f"{tls_folder}/key.pem")
        self.lock, self.before, self.after, self.log = threading.RLock(), [], [], []
        self.objects, self.sessions, self.tags = {}, {}, []
        self.is_vcenter, self.uuid = is_vcenter, uuid.uuid4()
        self.denied, self.lacks, self.honors_ranges = set(), set(), True
        self.edition, self.lease_s, self.export_host = "esx.enterprisePlus", 300, ("*", "")

        self.root = Managed(self, "Folder", "Datacenters")
        self.center = Managed(self, "Datacenter", "DC0" if is_vcenter else "ha-datacenter",
                              self.root)
        self.vm_folder = Managed(self, "Folder", "vm", self.center)
        self.store_folder = Managed(self, "Folder", "datastore", self.center)
        self.store = Datastore(self, "datastore1 (1)")
        self.host = Managed(self, "HostSystem", "127.0.0.1",
                            summary={"config": {"port": self.server_port}})
        self.network = (Managed(self, "DistributedVirtualPortgroup", "DC0_DVPG0") if is_vcenter
                        else Managed(self, "Network", "VM Network"))
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()

    def finish_request(self, connection, address):
        try:
            with self.tls.wrap_socket(connection, server_side=True) as secure:
                Handler(secure, address, self)
        except (OSError, Hangup):
            pass

    def changed(self, guest):
        """For a subclass: the guest has powered off."""

    def all(self, kind):
        return [one for one in self.objects.values()
                if kind in (one.kind, SUPERTYPES.get(one.kind)) and one is not self.root]

    def guests(self):
        return self.all("VirtualMachine")

    def run_hooks(self, hooks, request):
        if hooks is self.before:
            self.log.append(request)
        for hook in list(hooks):
            hook(request)

    def require(self, privilege):
        if privilege in self.denied:
            raise Fault("NoPermission", privilegeId=privilege)

    # --- methods; each gets its object, its element, and the session

    def RetrieveServiceContent(self, this, call, session):
        about = {"apiType": "VirtualCenter" if self.is_vcenter else "HostAgent",
                 "apiVersion": "8.0.3.0", "instanceUuid": self.uuid if self.is_vcenter else None}
        license = {"editionKey": self.edition}
        licenses = Managed(self, "LicenseManager",
                           licenses=array("LicenseManagerLicenseInfo", [license]))
        managers = {name: {"@type": name[0].upper() + name[1:], "#": name} for name in (
            "propertyCollector", "viewManager", "sessionManager", "authorizationManager")}
        return {"rootFolder": self.root.ref, "about": about, "licenseManager": licenses.ref,
                **managers}

    def Login(self, this, call, session):
        if (call.findtext("userName"), call.findtext("password")) != LOGIN:
            raise Fault("InvalidLogin")
        return {"key": uuid.uuid4()}

    def Logout(self, this, call, session):
        session.clear()

    def RefreshDatastore(self, this, call, session):
        pass

    DestroyView = RefreshDatastore

    def RefreshStorageInfo(self, guest, call, session):
        guest.values.update(guest.unmeasured)
        guest.unmeasured.clear()

    def CreateContainerView(self, this, call, session):
        return Managed(self, "ContainerView", call.findtext("type")).ref

    def RetrievePropertiesEx(self, this, call, session):
        start = self.find(call.findtext("specSet/objectSet/obj"))
        session["rest"] = []
        for one in self.all(start.name) if start.kind == "ContainerView" else [start]:
            known, values = one.properties(), []
            for path in call.findall("specSet/propSet/pathSet"):
                value = known
                for name in path.text.split("."):
                    value = (value or {}).get(name)
                if value is not None:
                    values.append({"name": path.text, "val": value})
            session["rest"].append({"obj": one.ref, "propSet": values})
        return self.page(session) if session["rest"] else None

    def ContinueRetrievePropertiesEx(self, this, call, session):
        if call.findtext("token") != session.get("token"):
            raise Fault("InvalidArgument")
        return self.page(session)

    def page(self, session):
        objects, session["rest"] = session["rest"][:PAGE], session["rest"][PAGE:]
        session["token"] = uuid.uuid4().hex if session["rest"] else None
        return {"token": session["token"], "objects": objects}

    def HasPrivilegeOnEntity(self, this, call, session):
        return [name.text not in self.denied for name in call.findall("privId")]

    def CreateSnapshot_Task(self, guest, call, session):
        return guest.take_snapshot(call.findtext("name")).ref

    def RemoveSnapshot_Task(self, snapshot, call, session):
        snapshot.parent.delete_snapshot(snapshot)

    def ConsolidateVMDisks_Task(self, guest, call, session):
        guest.consolidate()

    def PowerOnVM_Task(self, guest, call, session):
        if guest.is_on:
            raise Fault("InvalidPowerState")
        guest.question = guest.asks
        if not guest.question:
            guest.power_on()

    def ShutdownGuest(self, guest, call, session):
        if not guest.is_on:
            raise Fault("InvalidPowerState")
        if guest.is_stopping or not guest.has_tools:
            raise Fault("ToolsUnavailable")
        guest.shut_down()

    def ReconfigVM_Task(self, guest, call, session):
        self.require("Network.Assign")
        flags = call.find("spec/deviceChange/device/connectable")
        guest.connects = flags.findtext("startConnected") == "true"
        guest.is_plugged = guest.is_on and flags.findtext("connected") == "true"
        guest.version += 1

    def ExportVm(self, guest, call, session):
        if guest.is_on:
            raise Fault("InvalidPowerState")
        return Lease(guest, {disk: disk.links[-1] for disk in guest.disks}).ref

    def ExportSnapshot(self, snapshot, call, session):
        return Lease(snapshot.parent, snapshot.frozen).ref

    def HttpNfcLeaseProgress(self, lease, call, session):
        if not lease.is_held():
            raise Fault("Timedout")
        lease.renew()

    def HttpNfcLeaseComplete(self, lease, call, session):
        self.HttpNfcLeaseProgress(lease, call, session)
        lease.state = "done"

    def HttpNfcLeaseAbort(self, lease, call, session):
        lease.state = "error"

    # --- a call

    def find(self, id):
        if id not in self.objects:
            raise Fault("ManagedObjectNotFound")
        return self.objects[id]

    def guest_of(self, call):
        one = self.objects.get(call.findtext("specSet/objectSet/obj") or call.findtext("_this"))
        if one and one.kind == "VirtualMachineSnapshot":
            return one.parent
        return one if isinstance(one, Guest) else getattr(one, "guest", None)

    def perform(self, call, request, session):
        self.run_hooks(self.before, request)
        this = self.objects.get(call.findtext("_this"))
        if call.tag in CHANGES:
            self.find(call.findtext("_this"))  # a hook may have deleted it
            self.require(CHANGES[call.tag])
            if "hypervisor" in self.edition:  # the free license makes the API read-only
                raise Fault("RestrictedVersion")
            if request.guest.is_busy():
                raise Fault("TaskInProgress")
        return getattr(self, call.tag)(this, call, session)

    def perform_task(self, call, request, session):
        try:
            info = {"state": "success", "result": self.perform(call, request, session)}
        except Fault as fault:
            info = {"state": "error", "error": {"fault": fault.detail}}
        if request.guest.question and info["state"] == "success":
            info = {"state": "running"}
        task = Managed(self, "Task", info={"entity": request.guest.ref, **info})
        task.guest = request.guest
        request.guest.tasks.append(task)
        return task.ref

    def answer(self, call, session):
        if not session and call.tag not in ("RetrieveServiceContent", "Login"):
            raise Fault("NotAuthenticated")
        if call.tag in self.lacks or not hasattr(self, call.tag):
            raise Fault("MethodNotFound")
        if list(dict.fromkeys(child.tag for child in call)) != [
                "_this", *ARGUMENTS.get(call.tag, "").split()]:
            raise Fault("InvalidRequest")
        if call.tag in CHANGES:
            self.find(call.findtext("_this"))

        request = Request(call.tag, self.guest_of(call))
        perform = self.perform_task if call.tag.endswith("_Task") else self.perform
        try:
            return perform(call, request, session)
        finally:
            self.run_hooks(self.after, request)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *unused):
        pass

    def session(self):
        return self.server.sessions.get(self.headers.get("Cookie"))

    def send(self, status, body=b"", headers={}, is_cut=False):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        if is_cut and self.command == "HEAD":
            raise Hangup()
        self.end_headers()
        end = 0 if self.command == "HEAD" else len(body) // 2 if is_cut else len(body)
        for at in range(0, end, 1 << 20):
            self.wfile.write(body[at:min(at + (1 << 20), end)])
        if is_cut:
            raise Hangup()

    def serve(self, request, read):
        """'read' returns the status, the body and the headers."""
        server, is_cut = self.server, False
        with server.lock:
            try:
                server.run_hooks(server.before, request)
                reply = read()
            except Fault as fault:
                reply = [fault.status]
            try:
                server.run_hooks(server.after, request)
            except Hangup:
                is_cut = True
        self.send(*reply, is_cut=is_cut)

    def read_tags(self):
        """The server's 'tags' are a category, a name and guests each."""
        tags, found = self.server.tags, re.search(r"id:(\d+)", self.path)
        if "session" in self.path:
            value = "session"
        elif not found:
            value = [str(number) for number in range(len(tags))]
        elif "association" in self.path:
            value = [{"id": guest.id} for guest in tags[int(found[1])][2]]
        else:
            category, name, _ = tags[int(found[1])]
            value = {"name": category if "category" in self.path else name, "category_id": found[1]}
        return 200, json.dumps({"value": value}).encode()

    def read_export(self, lease, unit):
        if not lease.is_held():
            raise Fault("Timedout", 404)
        disk, link = list(lease.links.items())[unit]
        return 200, stream(disk.content(link))

    def read_file(self, guest, name, query):
        server = self.server
        if not self.session() and "Authorization" not in self.headers:
            raise Fault("NotAuthenticated", 401)

        # vSphere decodes the query twice (virt-v2v, commit f13e85f9).
        values = dict(urllib.parse.parse_qsl(urllib.parse.unquote(query)))
        stores = [store for store in server.all("Datastore") if store.name == values.get("dsName")]
        is_found = guest and stores and values.get("dcPath") == server.center.name
        read, is_locked = guest.files(stores[0]).get(name, (None, False)) if is_found else (0, 0)
        if not read or is_locked:
            raise Fault("FileFault", 500 if read else 404)

        data = memoryview(read())
        wanted = re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("Range", ""))
        if not wanted or not server.honors_ranges:
            return 200, data
        if int(wanted[1]) >= len(data):
            raise Fault("", 416)
        part = data[int(wanted[1]):int(wanted[2]) + 1]
        last = int(wanted[1]) + len(part) - 1
        return 206, part, {"Content-Range": f"bytes {wanted[1]}-{last}/{len(data)}"}

    def do_GET(self):
        path, _, query = self.path.partition("?")
        if path.startswith("/rest/"):
            return self.serve(Request("REST"), self.read_tags)
        if found := re.fullmatch(r"/nfc/(.*)/disk-(\d+).vmdk", path):
            lease = self.server.objects[found[1]]
            return self.serve(Request("NFC", lease.guest),
                              lambda: self.read_export(lease, int(found[2])))

        folder, _, name = urllib.parse.unquote(path).removeprefix("/folder/").rpartition("/")
        with self.server.lock:
            guest = next((one for one in self.server.guests() if one.folder == folder), None)
        self.serve(Request(self.command, guest, name), lambda: self.read_file(guest, name, query))

    do_HEAD = do_GET

    def do_POST(self):
        server, body = self.server, self.rfile.read(int(self.headers["Content-Length"]))
        if self.path != "/sdk":
            return self.do_GET()

        call = ElementTree.fromstring(body)[0][0]
        for element in call.iter():
            element.tag = element.tag.removeprefix("{urn:vim25}")
        status, headers = 200, {}
        with server.lock:
            try:
                value = server.answer(call, self.session())
                text = to_xml(call.tag + "Response", {"@xmlns": "urn:vim25", "returnval": value})
            except Fault as fault:
                status = 500
                text = to_xml("s:Fault", {"faultstring": "The test server refuses.",
                                          "detail": {fault.kind + "Fault": fault.detail}})
            if call.tag == "Login" and status == 200:
                headers["Set-Cookie"] = f'vmware_soap_session="{uuid.uuid4()}"'
                server.sessions[headers["Set-Cookie"]] = {"since": time.time()}

        self.send(status, ('<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" '
                           'xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance">'
                           f"<s:Body>{text}</s:Body></s:Envelope>").encode(), headers)
