// Put, get, watch and lease with npm's etcd3: npm install etcd3; node node.js http://127.0.0.1:2379

const { Etcd3 } = require("etcd3");

async function main(endpoint) {
  const etcd = new Etcd3({ hosts: endpoint });

  await etcd.put("color").value("blue");
  console.log("color is", await etcd.get("color").string());

  const watch = await etcd.watch().key("color").create();
  const changed = new Promise((resolve) => watch.once("put", resolve));
  await etcd.put("color").value("green");
  console.log("color became", (await changed).value.toString());
  await watch.cancel();

  await etcd.lease(60, { autoKeepAlive: false }).put("online/node").value("yes");
  console.log("online for 60 seconds");
  etcd.close();
}

main(process.argv[2]).catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
