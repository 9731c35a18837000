// Uses a server with npm's etcd3, and prints what it sees, for tests.
//
//	node client.js ENDPOINT

const { Etcd3 } = require("etcd3");

async function main(endpoint) {
  const etcd = new Etcd3({ hosts: `http://${endpoint}` });
  const tell = (what, value) => console.log(what, JSON.stringify(value));

  await etcd.put("js/a").value("1");
  tell("get", await etcd.getAll().prefix("js/").strings());

  const watcher = await etcd.watch().prefix("js/").create();
  const event = new Promise((resolve) => watcher.once("put", resolve));
  const changed = await etcd.if("js/a", "Value", "==", "1").then(etcd.put("js/a").value("2")).commit();
  tell("txn", changed.succeeded);
  tell("event", (await event).value.toString());
  await watcher.cancel();

  const lease = etcd.lease(60);
  await lease.put("js/leased").value("x");
  await lease.revoke();
  tell("revoked", await etcd.get("js/leased").string());

  const lock = etcd.lock("js/lock");
  await lock.acquire();
  tell("locked", await etcd.lock("js/lock").acquire().catch((error) => error.constructor.name));
  await lock.release();

  const election = etcd.election("js/election");
  const campaign = election.campaign("me");
  await new Promise((resolve) => campaign.once("elected", resolve));
  tell("leader", await election.leader());
}

// It may keep a timer or a connection, which would keep the process.
main(process.argv[2]).then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  }
);
