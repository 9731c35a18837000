// Put, get, watch and lease with npm's etcd3: npm install etcd3; node node.js http://127.0.0.1:2379

const { Etcd3 } = require("etcd3");

async function main(endpoint) {
  const etcd = new Etcd3({ hosts: endpoint });

  await etcd.put("colour").value("blue");
  console.log("colour is", await etcd.get("colour").string());

  const watch = await etcd.watch().key("colour").create();
  const changed = new Promise((resolve) => watch.once("put", resolve));
  await etcd.put("colour").value("green");
  console.log("colour became", (await changed).value.toString());
  await watch.cancel();

  await etcd.lease(60, { autoKeepAlive: false }).put("online/node").value("yes");
  console.log("online for 60 seconds");
  etcd.close();
}

main(process.argv[2]).catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
